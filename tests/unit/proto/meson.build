test('test_messages', executable('test_messages',
  'test_messages.c',
  'samples.c',
  dependencies: [proto_dep, bus_dep, check], implicit_include_directories: false), suite: ['unit', 'proto'], timeout: 120)
test('test_convert', executable('test_convert', 'test_convert.c', 'samples.c',
  dependencies: [proto_dep, bus_dep, check], implicit_include_directories: false), suite: ['unit', 'proto'], timeout: 120)
test('test_reasons', executable('test_reasons', 'test_reasons.c',
  dependencies: [front_dep, check], implicit_include_directories: false), suite: ['unit', 'proto'], timeout: 120)
test('test_backup_file', executable('test_backup_file', 'test_backup_file.c',
  dependencies: [proto_dep, check], implicit_include_directories: false), suite: ['unit', 'proto'], timeout: 120)
test('test_envelope', executable('test_envelope', 'test_envelope.c',
  dependencies: [proto_dep, check], implicit_include_directories: false), suite: ['unit', 'proto'], timeout: 120)
