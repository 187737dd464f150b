foreach language : ['python', 'typescript']
  arguments = [meson.project_build_root(), language]
  foreach name : ['calls', 'outages', 'idioms', 'failovers']
    test('client_' + name + '_' + language, find_program(name + '.py'), suite: 'integration', timeout: 900, depends: binaries,
      args: arguments, priority: 1)
  endforeach
  test('client_failovers_nightly_' + language, find_program('failovers.py'), suite: ['nightly', 'faults'], timeout: 1800,
    depends: binaries, args: arguments, env: {'CONURE_NIGHTLY': '1'})
  test('client_installed_' + language, find_program('installed.py'), suite: ['nightly', 'programs'], timeout: 1800,
    depends: binaries, args: arguments, env: downloads)
endforeach
test('client_runtimes', find_program('runtimes.py'), suite: ['nightly', 'programs'], timeout: 1800,
  depends: binaries, args: meson.project_build_root(), env: downloads)
subdir('web')
