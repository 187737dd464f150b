foreach name : ['test_consensus', 'test_consensus_snapshot', 'test_core', 'test_dispatch', 'test_files', 'test_formation',
  'test_health_pace', 'test_lost_write', 'test_removal', 'test_reports', 'test_samples', 'test_log', 'test_log_scrub']
  test(name, executable('raftd_' + name, name + '.c', dependencies: [raftd_dep, check],
    implicit_include_directories: false), suite: ['unit', 'raftd'] + (name.startswith('test_log') ? ['threads'] : []),
    timeout: 300, priority: name == 'test_log' ? 50 : 0)
endforeach
# The connections between nodes. The tests that take longest start first, so that the others run beside them.
peers_nodes = static_library('peers_nodes', 'output.c', 'peers_nodes.c', 'proxy.c', dependencies: [raftd_dep, check],
  implicit_include_directories: false)
foreach name, priority : {'invite': 0, 'limits': 100, 'members': 40, 'messages': 0, 'reconnect': 60, 'silence': 60,
  'strangers': 80}
  binary = executable('raftd_test_peers_' + name, 'test_peers_' + name + '.c', link_with: peers_nodes,
    dependencies: [raftd_dep, check], implicit_include_directories: false)
  unit_programs += {'unit/raftd/test_peers_' + name: binary}
  test('test_peers_' + name, binary, suite: ['unit', 'raftd'], timeout: 300, priority: priority)
endforeach
test('test_feed', executable('raftd_test_feed', 'test_feed.c', 'output.c', dependencies: [raftd_dep, check],
  implicit_include_directories: false), suite: ['unit', 'raftd'])
# These two are compiled together with fakes of everything they call, so they do not link the library.
foreach name, more : {'snapshot_out': ['disk/membership.c'], 'snapshot_in': []}
  sources = [meson.project_source_root() / 'raftd/replication' / name + '.c']
  foreach file : more
    sources += meson.project_source_root() / 'raftd' / file
  endforeach
  test('test_' + name, executable('raftd_test_' + name, 'test_' + name + '.c', sources,
    link_args: name == 'snapshot_out' ? ['-Wl,--wrap=loop_now_ms'] : [],
    dependencies: [raft_core_dep, proto_dep, check], implicit_include_directories: false), suite: ['unit', 'raftd'])
endforeach
test('test_core_symbols', find_program('sh'), args: [files('test_core_symbols.sh'), raft_core_lib],
  suite: ['unit', 'raftd'])
subdir('whole')
