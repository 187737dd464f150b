ailments = find_program('run.py')
test('ailments', ailments, suite: ['nightly', 'faults'], timeout: 3600, is_parallel: false, depends: binaries,
  args: [meson.project_build_root()])
test('ailments_codes', ailments, suite: 'unit', timeout: 60, args: [meson.project_build_root(), '--only-codes'])
test('slow_syncs', find_program('sweep.py'), suite: ['nightly', 'faults'], timeout: 1500, is_parallel: false,
  depends: binaries, args: ['run', meson.project_build_root()])
test('slow_network', find_program('network_sweep.py'), suite: ['nightly', 'faults'], timeout: 600, is_parallel: false,
  depends: binaries, args: ['run', meson.project_build_root()])
