subdir('sim')
subdir('work')
subdir('crash')
subdir('fuzz')
