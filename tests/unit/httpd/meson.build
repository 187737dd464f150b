fs = import('fs')
front_fixture = static_library('front_fixture', 'fixture.c', dependencies: [front_dep, check], implicit_include_directories: false)
http2_client = static_library('http2_client', 'http2_client.c', dependencies: [http2_dep, check], implicit_include_directories: false)
certificates = static_library('certificates', 'http/certificates.c', dependencies: [front_dep, check], implicit_include_directories: false)
foreach path : [
  'test_busy',
  'http/test_channel',
  'http/test_chunks',
  'test_condition',
  'test_rpc',
  'test_expiring',
  'test_exposition',
  'test_fields',
  'test_gather',
  'http/test_head',
  'test_openapi',
  'http/test_origin',
  'test_pages',
  'http/test_problem',
  'test_range',
  'test_routes',
  'http/test_share',
  'http/test_uri',
]
  name = fs.name(path)
  test(name, executable(name, path + '.c', dependencies: [httpd_dep, check],
    link_with: certificates, link_args: name == 'test_channel' ? '-Wl,--wrap=send' : [],
    implicit_include_directories: false), suite: ['unit', 'httpd'], timeout: 120)
endforeach
foreach path : [
  'test_access',
  'test_backups',
  'test_changes',
  'test_conditions',
  'test_console',
  'test_delete_range',
  'test_follower',
  'test_lease_lists',
  'test_leases',
  'test_locks',
  'test_members',
  'test_nodes',
  'test_once',
  'test_outcomes',
  'test_polls',
  'test_reads',
  'http/test_request',
  'test_scans',
  'http/test_budget',
  'http/test_server',
  'test_transaction',
  'test_versions',
  'test_watches',
  'test_write_work',
  'test_writes',
]
  name = fs.name(path)
  test(name, executable(name, path + '.c', link_with: front_fixture, dependencies: [httpd_dep, check],
    implicit_include_directories: false), suite: ['unit', 'httpd'], timeout: 120)
endforeach
foreach name : ['test_http2', 'test_goaway', 'test_floods']
  binary = executable(name, 'http' / name + '.c', 'http/http2_routes.c', link_with: [front_fixture, http2_client],
    dependencies: [httpd_dep, http2_dep, check], implicit_include_directories: false)
  unit_programs += {'unit/httpd/http' / name: binary}
  test(name, binary, suite: ['unit', 'httpd'], timeout: 120)
endforeach
test('test_outbox', executable('test_outbox', 'http/test_outbox.c', 'http/http2_routes.c',
  link_with: [front_fixture, http2_client, certificates], link_args: ['-Wl,--wrap=worker_submit', '-Wl,--wrap=worker_drain'],
  dependencies: [httpd_dep, http2_dep, check], implicit_include_directories: false),
  suite: ['unit', 'httpd', 'threads'], timeout: 300)
test('test_decisions', executable('test_decisions', 'test_decisions.c', link_with: [front_fixture, http2_client],
  dependencies: [httpd_dep, http2_dep, check], implicit_include_directories: false), suite: ['unit', 'httpd', 'thorough'], timeout: 300)
subdir('etcd')

# The whole library, so that the linker finds every function that it would need from api/ or report/.
test('test_front', executable('test_front', 'test_front.c', link_with: front_fixture, link_whole: front_lib,
  dependencies: [front_dep, check], implicit_include_directories: false), suite: ['unit', 'httpd'], timeout: 120)

test('test_grace', executable('test_grace', 'test_grace.c', c_args: '-Wno-unused-parameter',
  link_args: '-Wl,--wrap=loop_now_ms,--wrap=loop_again_at,--wrap=inherit_has_mark,--wrap=share_is_crash_loop',
  dependencies: [front_dep, check], implicit_include_directories: false), suite: ['unit', 'httpd'])
