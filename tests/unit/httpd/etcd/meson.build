test('test_codec', executable('test_codec', 'test_codec.c', dependencies: [etcd_codec_dep, check],
  implicit_include_directories: false), suite: ['unit', 'httpd'], timeout: 120)
test('test_duplicates', executable('test_duplicates', 'test_duplicates.c', dependencies: [etcd_dep, check],
  implicit_include_directories: false), suite: ['unit', 'httpd'], timeout: 120)

convert = executable('convert', 'convert.c', dependencies: etcd_codec_dep, implicit_include_directories: false)
test('etcd_messages', find_program('messages.py'), args: convert, suite: ['unit', 'httpd'], timeout: 120)

etcd_fixture = static_library('etcd_fixture', 'front.c', dependencies: [etcd_dep, check], implicit_include_directories: false)
foreach name : ['test_etcd_alarm', 'test_etcd_lock', 'test_etcd_members', 'test_etcd_probes']
  test(name, executable(name, name + '.c', link_whole: etcd_fixture, link_with: front_fixture,
    dependencies: [etcd_dep, check], implicit_include_directories: false), suite: ['unit', 'httpd'], timeout: 120)
endforeach

foreach name : ['test_etcd_conditions', 'test_etcd_faults', 'test_etcd_grpc', 'test_etcd_interruptions',
                'test_etcd_leader_wait', 'test_etcd_outcomes',
                'test_etcd_restart', 'test_etcd_rights', 'test_etcd_turns', 'test_etcd_watch']
  binary = executable(name, name + '.c', link_whole: etcd_fixture, link_with: [front_fixture, http2_client],
    dependencies: [etcd_dep, http2_dep, check], implicit_include_directories: false)
  unit_programs += {'unit/httpd/etcd' / name: binary}
  test(name, binary, suite: ['unit', 'httpd'], timeout: 120)
endforeach
test('test_etcd_decisions', executable('test_etcd_decisions', '../test_decisions.c', link_whole: etcd_fixture,
  link_with: [front_fixture, http2_client], dependencies: [etcd_dep, http2_dep, check], implicit_include_directories: false),
  suite: ['unit', 'httpd', 'thorough'], timeout: 300)
