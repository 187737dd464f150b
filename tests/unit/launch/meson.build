launch_tests = {
  'test_backoff': [launch_dep],
  'test_kinds': [admin_dep],
  'test_listener': [admin_dep],
  'test_node': [admin_dep, 'fake_daemon.c'],
  'test_relay': [launch_dep],
  'test_request': [launch_dep],
  'test_state': [launch_dep],
  'test_table': [admin_dep],
}
foreach name, parts : launch_tests
  test(name, executable(name, name + '.c', parts.get(1, []), dependencies: [parts[0], check],
    implicit_include_directories: false), suite: ['unit', 'launch'], timeout: 120,
    env: {'CONURE_BIN': meson.project_build_root()}, depends: binaries)
endforeach
