# Code that several kinds of tests share.
tests_lib = static_library('tests', 'operations.c', implicit_include_directories: false)
tests_dep = declare_dependency(link_with: tests_lib)

test('test_operations', executable('test_operations', 'test_operations.c', dependencies: [tests_dep, check],
  implicit_include_directories: false), suite: ['unit', 'tests'], timeout: 120)

cold_store = static_library('cold_store', 'cold_store.c', implicit_include_directories: false)
