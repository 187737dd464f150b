sim = executable('conure-sim',
  'checks.c',
  'clients.c',
  'cluster.c',
  'disk.c',
  'faults.c',
  'main.c',
  'model.c',
  'network.c',
  'node.c',
  'replication.c',
  'timeline.c',
  'update.c',
  dependencies: [common_dep, raft_core_dep, tests_dep], implicit_include_directories: false,
  c_args: ['-Wno-clobbered', '-Wno-unknown-warning-option']) # clang does not know the first

# The core without bugs must pass these seeds, and behave the same when it runs them again.
test('sim', sim, args: ['--seeds', '5000'], suite: 'sim', timeout: 600,
  priority: 30) # it takes long, so it starts early
test('sim_same_seed_same_run', sim, args: ['--seed', '100000', '--seeds', '50', '--twice'],
  suite: ['sim', 'short_search'], timeout: 120)
fresh_seed = find_program('fresh_seed.sh')
test('sim_nightly', fresh_seed, args: [sim, '--seeds', '20000'], suite: ['nightly', 'models'], timeout: 3600)
test('sim_same_seed_same_run_nightly', fresh_seed, args: [sim, '--seeds', '200', '--twice'], suite: ['nightly', 'models'], timeout: 600)
# Inserts bugs, one at a time, each of which must be detected. This takes five minutes, so it only runs at night.
# Run it after changes to raftd/core: meson test -C build --setup nightly sim_mutants
test('sim_mutants', find_program('mutants.py'), suite: ['nightly', 'mutants'], timeout: 3600,
  args: [meson.project_source_root(), meson.current_build_dir() / 'mutants', common_lib])
subdir('watch')
