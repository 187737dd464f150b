# Tests of a whole raftd with an injected clock (world.h).
whole_wraps = []
foreach name : ['bus_route_name', 'clock_monotonic_ms', 'clock_monotonic_us', 'clock_wall_ms', 'file_free_bytes',
  'loop_stop', 'peers_call', 'peers_call_small', 'peers_counters', 'peers_invite', 'peers_may_have_ended',
  'peers_may_send', 'peers_send', 'peers_send_entries', 'peers_set_members', 'peers_is_connected_at', 'peers_version',
  'peers_invite_free', 'peers_is_blocked', 'peers_abandon', 'peers_send_removed', 'datadir_lock_directory']
  whole_wraps += '-Wl,--wrap=' + name
endforeach
own_wraps = {'test_log_limits': ['-Wl,--wrap=worker_drain'], 'test_repair_offer': ['-Wl,--wrap=bus_reply']}
whole_world = static_library('raftd_world', 'members.c', 'storaged.c', 'world.c', '../proxy.c',
  c_args: '-Wno-unused-parameter',
  dependencies: [raftd_dep, check], implicit_include_directories: false)
foreach name : ['test_backlog', 'test_backup_times', 'test_health', 'test_forwarding', 'test_lease_races', 'test_log_limits',
  'test_member_edits', 'test_member_limits', 'test_quota_checks', 'test_repair_offer', 'test_request_limits',
  'test_snapshot_report']
  whole_test = executable('raftd_' + name, name + '.c', link_whole: whole_world,
    link_args: whole_wraps + own_wraps.get(name, []),
    dependencies: [raftd_dep, check], implicit_include_directories: false)
  test(name, whole_test, suite: ['unit', 'raftd'], timeout: 300)
  if name == 'test_log_limits'
    test(name + '_nightly', whole_test, suite: ['nightly', 'models'], timeout: 600, env: {'CONURE_NIGHTLY': '1'})
  endif
endforeach
