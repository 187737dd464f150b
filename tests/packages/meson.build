test('packages', find_program('test.sh'), args: meson.project_source_root(), suite: ['nightly', 'packages'], timeout: 3600,
  is_parallel: false, env: downloads)
test('other_release', find_program('other_release.sh'), suite: 'other_release', timeout: 3600, verbose: true,
  is_parallel: false, env: downloads)
