# bench_storage needs liblmdb-dev.
lmdb = cc.find_library('lmdb', has_headers: ['lmdb.h'], required: false)
if lmdb.found()
  bench_storage = executable('bench_storage', 'bench_storage.c', 'engine_conure.c', 'engine_lmdb.c',
    dependencies: [storaged_dep, lmdb], implicit_include_directories: false)
  benchmark('storage', bench_storage, timeout: 3600)
endif

# compare.py starts the servers, and bench_load sends the requests.
bench_load = executable('bench_load', 'bench_load.c', 'dialect.c', dependencies: [common_dep, tests_dep],
  implicit_include_directories: false)
bench_responder = executable('bench_responder', 'bench_responder.c', implicit_include_directories: false)
alias_target('benchmarks', bench_load, bench_responder) # CI compiles them

test('bench_kubernetes', find_program('kubernetes/test.py'), suite: ['nightly', 'programs'], timeout: 900, depends: binaries,
  args: [meson.project_build_root()], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('bench_life', find_program('kubernetes/test_life.py'), suite: ['nightly', 'programs'], timeout: 900, depends: binaries,
  args: [meson.project_build_root()], env: python_path)
test('bench_breadth', find_program('breadth/run.py'), suite: ['nightly', 'breadth'], is_parallel: false, verbose: true, timeout: 3600,
  depends: binaries, args: [meson.project_build_root()])
test('bench_breadth_report', find_program('breadth/test_report.py'), suite: 'unit', env: python_path)
test('bench_page', find_program('kubernetes/test_page.py'), suite: 'unit', env: python_path)
