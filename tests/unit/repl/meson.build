foreach name : ['test_characters', 'test_folder_path', 'test_table_widths', 'test_word']
  test(name, executable(name, name + '.c', dependencies: [repl_dep, check],
    implicit_include_directories: false), suite: ['unit', 'repl'], timeout: 120)
endforeach
repl_fixture = static_library('repl_fixture', 'fixture.c', dependencies: [repl_dep, check], implicit_include_directories: false)
foreach name : ['test_export', 'test_log_diff', 'test_members', 'test_options', 'test_top']
  test(name, executable(name, name + '.c', link_with: repl_fixture, dependencies: [repl_dep, check],
    implicit_include_directories: false), suite: ['unit', 'repl'] + (name == 'test_top' ? ['threads'] : []), timeout: 120)
endforeach
