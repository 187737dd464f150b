# It is skipped if kube-apiserver is missing and there is no micromamba to install it.
test('kubernetes_restart', find_program('restart.py'), suite: 'nightly', timeout: 1800, is_parallel: false,
  depends: binaries, args: [meson.project_build_root()])
