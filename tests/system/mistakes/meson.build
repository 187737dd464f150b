mistakes = find_program('run.py')
test('mistakes', mistakes, suite: ['integration', 'heavy'], timeout: 600, depends: binaries, args: [meson.project_build_root(),
  '^restore: (skip|on all nodes): step .. Restore', '^moment: only node1: step .. Stop', '^moment: skip: step .. Restore',
  '^recover: (still running|only partitioned)', '^move: only node1: step .. Work through'])
test('mistakes_nightly', mistakes, suite: ['nightly', 'faults'], timeout: 3600, is_parallel: false, depends: binaries,
  args: meson.project_build_root())
