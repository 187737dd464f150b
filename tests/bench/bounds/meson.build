# The suite `bench` repeats the cases that have time bounds (tests/support/lib/timing.h), alone, and enforces the bounds. Cases
# in the nightly part `load` need no entry, because it enforces them too.
bounded_cases = {
  'unit/common/test_bus_tcp': ['test_bus_tcp_client_may_be_freed_at_any_time'],
  'unit/common/test_bus_tls': ['test_bus_tls_strangers_are_disconnected'],
  'unit/httpd/etcd/test_etcd_grpc': ['test_waits_end_at_a_restart'],
  'unit/httpd/http/test_http2': ['test_http2_server_confirms_a_part_of_a_request_of_http_1_1'],
  'unit/raftd/test_peers_limits': ['test_peers_heartbeats_do_not_wait_for_entries'],
  'unit/raftd/test_peers_reconnect': ['test_peers_end_of_a_process_is_noticed_at_once',
    'test_peers_members_that_start_late_are_found', 'test_peers_partition_is_noticed_and_heals'],
  'unit/raftd/test_peers_strangers': ['test_peers_strangers_do_not_keep_members_out'],
  'unit/storaged/serve/test_folders': ['test_folders_are_skipped_however_large_they_are'],
  'unit/storaged/serve/test_scans': ['test_scans_chunks_are_short'],
  'system/clients/test_guard': ['test_guard_ends_a_program_that_was_paused_for_too_long'],
  'system/clients/test_https': ['test_https_answers_without_a_body_at_once'],
  'system/clients/test_locks': ['test_locks_move_quickly_to_the_next_client'],
  'system/cluster/test_failover': ['test_failover_does_not_wait_for_an_election_timeout',
    'test_failover_of_a_leader_whose_large_packets_are_lost'],
  'system/cluster/test_leader': ['test_leader_with_a_full_disk_hands_over'],
  'system/cluster/test_moved': ['test_moved_members_find_each_other'],
  'system/cluster/test_replace': ['test_replace_a_wiped_member_with_seeds_rejoins_by_itself',
    'test_replace_a_wiped_member_without_seeds_answers_for_itself_for_a_second_at_most'],
  'system/operation/test_chaos': ['test_chaos_three_nodes_that_forward_stay_linearizable'],
  'system/operation/test_full': ['test_full_disk_refuses_only_puts'],
  'system/operation/test_hung': ['test_hung_httpd', 'test_hung_raftd', 'test_hung_storaged'],
  'system/operation/test_idle': ['test_idle_node_uses_little_cpu_and_memory'],
  'system/operation/test_restart': ['test_hung_or_killed_raftd_is_504_with_the_outcome_unknown'],
}
foreach path, cases : bounded_cases
  program = path.startswith('unit/') ? unit_programs[path] : integration[fs.name(path)]
  foreach name : cases
    # Check would run nothing, and pass.
    assert(fs.read('../..' / path + '.c').contains('START_TEST(' + name + ')'), path + ' has no case ' + name)
    test(name + '_bench', program, suite: 'bench', is_parallel: false, timeout: 300, depends: binaries,
      env: {'CONURE_BIN': meson.project_build_root(), 'CONURE_BENCH': '1', 'CK_RUN_CASE': name})
  endforeach
endforeach
foreach name, case : {
  'renewals': [renewals, 'Distant.test_both'],
  'request_log': [request_log, 'Readers.test_slow_reader_loses_nothing'],
}
  test(name + '_bench', case[0], args: case[1], suite: 'bench', is_parallel: false, timeout: 300, depends: binaries,
    env: {'CONURE_BIN': meson.project_build_root(), 'CONURE_BENCH': '1'})
endforeach
