differential_events = find_program('run.py')
test('differential_events', differential_events, suite: ['integration', 'differential'], timeout: 600, priority: 10,
  depends: binaries, args: [meson.project_build_root()])
test('differential_events_long', differential_events, suite: ['nightly', 'faults'], timeout: 1200, depends: binaries,
  args: [meson.project_build_root(), '--long'])
test('differential_events_network', differential_events, suite: ['nightly', 'faults'], timeout: 900, depends: binaries,
  args: [meson.project_build_root(), '--network'])
