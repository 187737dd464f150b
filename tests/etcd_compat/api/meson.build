foreach name : ['test_etcd', 'test_etcd_access', 'test_etcdd']
  test(name, executable('integration_' + name, name + '.c', link_with: integration_lib,
    dependencies: [tests_dep, proto_dep, check, curl, threads], implicit_include_directories: false),
    suite: ['integration', 'quick', name], timeout: 300, depends: binaries, env: {'CONURE_BIN': meson.project_build_root()})
endforeach

foreach name : ['Results', 'OlderStoraged', 'Interruptions', 'Shortage']
  test('etcd_ranges_' + name.to_lower(), find_program('etcd_ranges.py'), suite: ['integration', 'etcd_ranges', 'heavy'],
    timeout: 300, priority: 10, depends: binaries, args: [meson.project_build_root(), name])
endforeach

foreach name : ['Sizes', 'History']
  test('etcd_defaults_' + name.to_lower(), find_program('etcd_defaults.py'), suite: 'integration',
    timeout: 300, depends: binaries, args: [meson.project_build_root(), name])
endforeach

test('etcd_interruptions', find_program('etcd_interruptions.py'), suite: ['nightly', 'faults'], timeout: 900,
  depends: binaries, args: meson.project_build_root())

test('etcd_monitoring', find_program('etcd_monitoring.py'), suite: 'integration', timeout: 300,
  depends: binaries, args: meson.project_build_root())

test('etcd_txn', find_program('etcd_txn.py'), suite: ['integration', 'quick'], timeout: 300, depends: binaries,
  args: meson.project_build_root())

test('etcd_sender', find_program('etcd_sender.py'), suite: 'integration', timeout: 300, depends: binaries,
  args: meson.project_build_root())

test('etcd_differences', find_program('etcd_differences.py'), suite: 'integration', timeout: 300,
  depends: binaries, args: meson.project_build_root())

test('etcd_certificates', find_program('etcd_certificates.py'), suite: 'integration', timeout: 300,
  depends: binaries, args: meson.project_build_root())

test('etcd_contention', find_program('etcd_contention.py'), suite: ['integration', 'heavy'], timeout: 300,
  depends: binaries, args: [meson.project_build_root()])

test('etcd_auth_nightly', find_program('etcd_auth.py'), suite: 'nightly', timeout: 900, depends: binaries,
  args: [meson.project_build_root(), '--large'])
test('etcd_auth', find_program('etcd_auth.py'), suite: 'integration', timeout: 300, depends: binaries,
  args: meson.project_build_root())

test('etcdctl_members', find_program('etcd_members.py'), suite: 'integration', timeout: 300, priority: 10, depends: binaries,
  env: {'CONURE_BIN': meson.project_build_root()})
