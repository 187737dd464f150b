differential = find_program('run.py')
test('differential', differential, suite: ['integration', 'differential', 'heavy'], timeout: 600, depends: binaries,
  args: [meson.project_build_root(), '--seed', '1'])
test('differential_users', differential, suite: ['integration', 'differential', 'heavy'], timeout: 600, priority: 10, depends: binaries,
  args: [meson.project_build_root(), '--seed', '1', '--users'])
test('differential_users_long', differential, suite: ['nightly', 'faults'], timeout: 3600, depends: binaries,
  args: [meson.project_build_root(), '--steps', '20000', '--users'])
test('differential_long', differential, suite: ['nightly', 'faults'], timeout: 3600, depends: binaries,
  args: [meson.project_build_root(), '--steps', '40000'])
test('differential_cold', differential, suite: ['nightly', 'faults'], timeout: 3600, depends: binaries,
  args: [meson.project_build_root(), '--cold'])
