test('packages', find_program('test.sh'), args: meson.project_source_root(), suite: ['nightly', 'packages'], timeout: 3600,
  is_parallel: false)
