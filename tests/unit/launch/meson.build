foreach name : [
  'test_backoff',
  'test_line',
  'test_listener',
  'test_output',
  'test_request',
  'test_state',
]
  test(name, executable(name, name + '.c', dependencies: [launch_dep, check],
    implicit_include_directories: false), suite: ['unit', 'launch'], timeout: 120)
endforeach
test('test_node', executable('test_node', 'test_node.c', 'fake_daemon.c', dependencies: [launch_dep, check],
  implicit_include_directories: false), suite: ['unit', 'launch'], timeout: 120)
test('test_table', executable('test_table', 'test_table.c', dependencies: [admin_dep, check],
  implicit_include_directories: false), suite: ['unit', 'launch'], timeout: 120)
