subdir('lib')
subdir('harness')
subdir('tidy')
