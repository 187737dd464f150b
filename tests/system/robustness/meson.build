robustness = find_program('run.py')
test('robustness', robustness, suite: ['integration', 'heavy'], timeout: 1200, depends: binaries,
  args: [meson.project_build_root()])
test('robustness_long', robustness, suite: ['nightly', 'faults'], timeout: 3600, priority: 10, depends: binaries,
  args: [meson.project_build_root(), '--seconds', '360'])
test('robustness_shaped', robustness, suite: ['integration', 'heavy'], timeout: 1200, depends: binaries,
  args: [meson.project_build_root(), '--shaped', '--fault=restart_etcdd', '--fault=drain', '--fault=delay_spike',
    '--fault=outage'])
test('robustness_shaped_long', robustness, suite: ['nightly', 'faults'], timeout: 3600, priority: 10,
  depends: binaries, args: [meson.project_build_root(), '--shaped', '--seconds', '360'])
# etcdd's sender writes every output (httpd/http/outbox.h), without and with TLS.
foreach mode : ['shaped', 'security']
  test('robustness_' + mode + '_sender', robustness, suite: ['nightly', 'faults'], timeout: 3600, depends: binaries,
    args: [meson.project_build_root(), '--' + mode], env: {'CONURE_TEST_SENDER': '1'})
endforeach
test('robustness_upgrade', find_program('../../release/previous_release.sh'), suite: ['nightly', 'faults'],
  timeout: 3600, depends: binaries,
  args: [meson.project_build_root(), robustness.full_path(), meson.project_build_root(), '--upgrade'])
test('robustness_security', robustness, suite: ['integration', 'heavy'], timeout: 1200, depends: binaries,
  args: [meson.project_build_root(), '--security'])
test('robustness_security_long', robustness, suite: ['nightly', 'faults'], timeout: 3600, priority: 10,
  depends: binaries, args: [meson.project_build_root(), '--security', '--seconds', '360'])
