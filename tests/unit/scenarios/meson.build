# Each file contains commands and their expected result. README.md describes them.
scenario = executable('conure-scenario',
  'commands.c',
  'main.c',
  'scenario.c',
  'script.c',
  '../../search/sim/model.c',
  dependencies: [raft_core_dep],
  implicit_include_directories: false)

foreach name : [
  'checkquorum',
  'data_lost',
  'disk',
  'elections',
  'figure7',
  'figure8',
  'figure8_committed',
  'large_packets',
  'late_entries',
  'leader_gone',
  'lost_probe',
  'members_add',
  'members_one_at_a_time',
  'members_remove_leader',
  'members_rollback',
  'reads',
    'reads_forwarded',
  'restored_copy',
  'slow_follower',
  'slow_leader',
  'slow_votes',
  'snapshots',
  'split_vote',
  'transfer',
]
  test('scenario_' + name, scenario, args: files(name + '.txt'), suite: ['unit', 'raftd'])
endforeach
