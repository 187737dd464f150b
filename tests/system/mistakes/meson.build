mistakes = find_program('run.py')
test('mistakes', mistakes, suite: ['integration', 'heavy'], timeout: 600, depends: binaries, args: [meson.project_build_root(),
  '^restore: (skip|on all nodes): step .. Restore', '^moment: only node1: step .. Stop', '^moment: skip: step .. Restore',
  '^recover: (still running|only partitioned)', '^move: only node1: step .. Work through'])
test('mistakes_nightly', mistakes, suite: ['nightly', 'faults'], timeout: 3600, is_parallel: false, depends: binaries,
  args: meson.project_build_root())
permissions = find_program('permissions.py')
test('permissions', permissions, suite: 'integration', timeout: 300, depends: binaries,
  args: [meson.project_build_root(), 'copied_by_root', 'data_dir_of_root', 'key_of_another_user'])
test('permissions_nightly', permissions, suite: ['nightly', 'faults'], timeout: 900, depends: binaries,
  args: meson.project_build_root())
