unit_programs = {} # by source file, for tests/bench/bounds
foreach folder : ['common', 'proto', 'storaged', 'raftd', 'httpd', 'launch', 'repl', 'scenarios']
  subdir(folder)
endforeach
