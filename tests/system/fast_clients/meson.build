test('fast_clients', find_program('run.py'), suite: ['nightly', 'faults'], timeout: 1800, is_parallel: false,
  depends: binaries, args: [meson.project_build_root()], env: {'PYTHONDONTWRITEBYTECODE': '1'})
