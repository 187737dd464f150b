# The alert rules and the dashboard of deploy/monitoring: with invented series, and at night with real faults.
test('monitoring', find_program('check.py'), suite: 'integration', timeout: 120, depends: binaries,
  args: [meson.project_source_root(), meson.project_build_root()])
foreach api : ['http', 'etcd']
  test('alerts_' + api, find_program('situations.py'), suite: ['nightly', 'faults'], timeout: 2400, depends: binaries,
    is_parallel: false, args: [meson.project_build_root(), api])
endforeach
