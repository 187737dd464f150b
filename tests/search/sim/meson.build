sim = executable('conure-sim',
  'checks.c',
  'clients.c',
  'cluster.c',
  'daemons.c',
  'disk.c',
  'faults.c',
  'front.c',
  'main.c',
  'model.c',
  'network.c',
  'node.c',
  'promises.c',
  'raftd.c',
  'replication.c',
  'storaged.c',
  'timeline.c',
  'update.c',
  '../../../httpd/backend/writes/renewals.c',
  '../../../raftd/requests/lease_barrier.c',
  '../../../raftd/requests/leases.c',
  # Without bus_dep: daemons.c has a bus of its own.
  link_with: [storaged_lib, proto_lib], dependencies: [common_dep, raft_core_dep, tests_dep], implicit_include_directories: false,
  c_args: ['-Wno-clobbered', '-Wno-unknown-warning-option']) # clang does not know the first

# The core without bugs must pass these seeds, and behave the same when it runs them again.
test('sim', sim, args: ['--seeds', '5000'], suite: 'sim', timeout: 600,
  priority: 30) # it takes long, so it starts early
test('sim_same_seed_same_run', sim, args: ['--seed', '100000', '--seeds', '50', '--twice'],
  suite: ['sim', 'short_search'], timeout: 120)
test('sim_leases', sim, args: ['--leases', '--seed', '11', '--seeds', '90'], suite: 'sim', timeout: 120)
test('sim_leases_same_seed_same_run', sim, args: ['--leases', '--seeds', '10', '--twice'], suite: ['sim', 'short_search'], timeout: 120)
fresh_seed = find_program('fresh_seed.sh')
test('sim_nightly', fresh_seed, args: [sim, '--seeds', '20000'], suite: ['nightly', 'models'], timeout: 3600)
test('sim_leases_nightly', fresh_seed, args: [sim, '--leases', '--seeds', '3000'], suite: ['nightly', 'models'], timeout: 3600)
foreach name, args : {'sim': ['--seeds', '200'], 'sim_leases': ['--leases', '--seeds', '100']}
  test(name + '_same_seed_same_run_nightly', fresh_seed, args: [sim, args, '--twice'], suite: ['nightly', 'models'], timeout: 600)
endforeach
# Inserts bugs, one at a time, each of which must be detected. This takes five minutes, so it only runs at night.
# Run it after changes to raftd/core, and to the code for leases: meson test -C build --setup nightly sim_mutants
test('sim_mutants', find_program('mutants.py'), suite: ['nightly', 'mutants'], timeout: 3600,
  args: [meson.project_source_root(), meson.current_build_dir() / 'mutants', storaged_lib, proto_lib, common_lib])
subdir('watch')
