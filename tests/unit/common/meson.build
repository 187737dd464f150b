foreach name : [
  'test_backup_file',
  'test_buffer',
  'test_bus_descriptor',
  'test_cluster_key',
  'test_config',
  'test_daemon',
  'test_file',
  'test_frame',
  'test_json',
  'test_loop',
  'test_moment',
  'test_watchdog',
  'test_wire',
]
  test(name, executable(name, name + '.c', dependencies: [bus_dep, check], implicit_include_directories: false),
    suite: ['unit', 'common'], timeout: 120)
endforeach
test('test_bus_tls', executable('test_bus_tls', 'test_bus_tls.c', 'bus_fixture.c',
  dependencies: [bus_dep, tls_dep, gnutls, check], implicit_include_directories: false),
  suite: ['unit', 'common'], timeout: 300, priority: 50)
foreach name : [
  'test_bus',
  'test_bus_eagain',
  'test_bus_limits',
  'test_bus_peers',
  'test_bus_tcp',
]
  binary = executable(name, name + '.c', 'bus_fixture.c', dependencies: [bus_dep, check],
    implicit_include_directories: false)
  test(name, binary, suite: ['unit', 'common'], timeout: 300, priority: 50)
  if get_option('fault_points')
    # The same tests while nng's threads receive the messages (common/bus/bus_descriptor.h).
    test(name + '_by_threads', binary, suite: ['unit', 'common'], timeout: 300, priority: 50,
      env: ['CONURE_FAULT=bus.descriptor:1+=EAGAIN'])
  endif
endforeach
