unit_programs = {} # by source file, for tests/bench/bounds
# The suite `threads` has the tests of code with threads, for a build with -Db_sanitize=thread -Dfault_points=true.
foreach folder : ['common', 'proto', 'storaged', 'raftd', 'httpd', 'launch', 'repl', 'scenarios']
  subdir(folder)
endforeach
