# The previous release's own tests pass with today's programs. See README.md.
test('released_scripts', find_program('../previous_release.sh'), suite: ['nightly', 'scripts'], timeout: 7200,
  is_parallel: false, depends: binaries,
  args: ['--tests', meson.project_build_root(), files('run.py'), meson.project_build_root()])
test('test_verdict', find_program('test_verdict.py'), suite: 'tidy')
