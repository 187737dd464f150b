robustness = find_program('run.py')
test('robustness', robustness, suite: 'integration', timeout: 1200, depends: binaries,
  args: [meson.project_build_root()])
test('robustness_long', robustness, suite: 'nightly', timeout: 3600, depends: binaries,
  args: [meson.project_build_root(), '--seconds', '1200'])
