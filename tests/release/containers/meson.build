no_cache = {'PYTHONDONTWRITEBYTECODE': '1'}
initial_token = find_program('initial_token.py')
test('initial_token', initial_token, suite: 'integration', timeout: 300, depends: binaries,
  args: [meson.project_build_root(), 'InitialToken'], env: no_cache)
test('initial_token_upgrade', find_program('../previous_release.sh'), suite: ['nightly', 'faults'], timeout: 3600,
  args: [meson.project_build_root(), initial_token.full_path(), meson.project_build_root(), 'Upgrade'],
  depends: binaries, env: no_cache)
test('compose', find_program('compose.py'), suite: ['nightly', 'programs'], timeout: 900, depends: binaries,
  args: meson.project_build_root(), env: downloads + no_cache)
foreach version : ['3', '4']
  test('helm_chart_' + version, find_program('helm_chart.py'), suite: ['nightly', 'programs'], timeout: 1800,
    depends: binaries, args: [meson.project_build_root(), version], env: downloads + no_cache)
endforeach
test('helm_pods', find_program('helm_pods.py'), suite: ['nightly', 'programs'], timeout: 5400, is_parallel: false,
  depends: binaries, args: meson.project_build_root(), env: downloads + no_cache)
test('kubernetes_move', find_program('kubernetes_move.py'), suite: ['nightly', 'programs'], timeout: 3600, is_parallel: false,
  depends: binaries, args: meson.project_build_root(), env: downloads + no_cache + {'CONURE_BENCH': '1'})
test('kubernetes_undo', find_program('kubernetes_undo.py'), suite: ['nightly', 'programs'], timeout: 3600, is_parallel: false,
  depends: binaries, args: meson.project_build_root(), env: downloads + no_cache)
test('kubeadm_move', find_program('kubeadm_move.py'), suite: ['nightly', 'programs'], timeout: 3600, is_parallel: false,
  depends: binaries, args: meson.project_build_root(), env: downloads + no_cache)
