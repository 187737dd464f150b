# The alert rules and the dashboard of deploy/monitoring. record.py has recorded the metrics.
test('monitoring', find_program('check.py'), suite: 'integration', timeout: 120, depends: binaries,
  args: [meson.project_source_root(), meson.project_build_root()])
