# See README.md. Without libFuzzer, each target runs on fixed inputs (standalone.c).
has_libfuzzer = get_option('fuzz')
fuzz_args = has_libfuzzer ? ['-fsanitize=fuzzer'] : []

# Checksums are ignored here, so that changed pages reach the code that reads them.
fuzz_unsealed_lib = static_library('fuzz_unsealed', '../../../storaged/tree/meta.c', '../../../storaged/tree/pager.c',
  '../../../storaged/tree/pager_open.c', dependencies: [storaged_dep], implicit_include_directories: false,
  c_args: ['-include', meson.current_source_dir() / 'unsealed.h'])

fuzz_targets = [
  # name, tested library, further sources, libraries, link arguments, number of inputs, and an input that once found a bug
  ['proto', raftd_dep, [], [], [], '100000'],
  ['http', httpd_dep, [], [], [], '100000'],
  ['http2', http2_dep, [], [], [], '4000'],
  ['etcd', etcd_codec_dep, [], [], [], '200000'],
  ['import', repl_dep, [], [], [], '3000'],
  ['operations', storaged_dep, [], [], [], '600'],
  ['snapshot', storaged_dep, [], [], [], '2000'],
  ['log', raftd_dep, ['../crash/log_mutant.c'], [crash_log_lib], [], '3000'],
  ['session', raftd_dep, ['../crash/log_mutant.c', 'session_bus.c', 'session_node.c'], [crash_log_lib],
    ['-Wl,--wrap=clock_monotonic_ms,--wrap=clock_monotonic_us,--wrap=datadir_lock_directory,--wrap=file_free_bytes,--wrap=loop_stop,--wrap=_exit,--wrap=getrandom,--wrap=logger_event'],
    '600', files('found/session-replaces-two-configurations')],
  ['file', storaged_dep, ['../crash/mapping.c'], [fuzz_unsealed_lib], ['-Wl,--wrap=mmap64,--wrap=munmap'], '3000',
    files('found/file-fallback-to-fewer-pages', 'found/file-invalid-history-block')],
]
foreach target : fuzz_targets
  fuzz_sources = ['fuzz_' + target[0] + '.c'] + target[2]
  fuzz_program = executable('fuzz_' + target[0], fuzz_sources + (has_libfuzzer ? [] : ['standalone.c']),
    dependencies: target[1], link_whole: target[3], link_args: fuzz_args + target[4],
    implicit_include_directories: false)
  if has_libfuzzer
    test('libfuzzer_' + target[0], find_program('libfuzzer.py'), args: fuzz_program, suite: ['nightly', 'fuzzers'], timeout: 900)
  else
    test('fuzz_' + target[0], fuzz_program, args: [target[5], target.length() > 6 ? target[6] : []], suite: ['unit', 'fuzz'], timeout: 300)
  endif
endforeach
subdir('front')
