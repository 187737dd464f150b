# See README.md. crash_lib records and replays; each program tests one kind of file.
crash_lib = static_library('crash', 'disk.c', 'folder.c', 'program.c', 'replay.c', dependencies: [common_dep],
  implicit_include_directories: false)
crash_model_lib = static_library('crash_model', 'model.c', dependencies: [storaged_dep],
  implicit_include_directories: false)

crash_store = executable('crash_store', 'crash_store.c', 'mapping.c', 'store_round.c', link_args: ['-Wl,--wrap=mmap64,--wrap=munmap'], link_with: [crash_lib, crash_model_lib],
  dependencies: [storaged_dep], implicit_include_directories: false)

# The same with deliberate errors, in a copy of the pager that no other program uses.
crash_mutant_lib = static_library('crash_mutant', '../../../storaged/tree/meta.c', '../../../storaged/tree/pager.c',
  '../../../storaged/tree/pager_commit.c', '../../../storaged/tree/pager_open.c',
  dependencies: [storaged_dep], implicit_include_directories: false,
  c_args: ['-include', meson.current_source_dir() / 'mutant.h'])
crash_store_mutants = executable('crash_store_mutants', 'crash_store.c', 'mapping.c', 'mutant.c', 'store_round.c',
  link_args: ['-Wl,--wrap=mmap64,--wrap=munmap,--wrap=pager_spill'], link_whole: crash_mutant_lib, link_with: [crash_lib, crash_model_lib],
  c_args: '-DCRASH_MUTANTS', dependencies: [storaged_dep], implicit_include_directories: false)
test('crash_store_mutants', find_program('mutants.sh'),
  args: [crash_store_mutants, 'skip-first-sync', 'skip-second-sync', 'meta-first', 'reuse-early', 'no-checksum', 'spill-unsynced'],
  suite: 'crash', timeout: 300)

# raftd's log, with small segments and syncs that can be left out.
crash_log_lib = static_library('crash_log', '../../../raftd/disk/log.c', '../../../raftd/disk/log_files.c',
  '../../../raftd/disk/log_load.c', '../../../raftd/disk/log_read.c', '../../../raftd/disk/log_truncate.c',
  '../../../raftd/disk/log_write.c', '../../../raftd/disk/segment.c', '../../../raftd/disk/state_file.c', '../../../raftd/disk/writer.c', dependencies: [raftd_dep], implicit_include_directories: false,
  c_args: ['-include', meson.current_source_dir() / 'log_mutant.h'])
crash_log = executable('crash_log', 'crash_log.c', 'log_mutant.c', link_whole: crash_log_lib, link_with: crash_lib,
  link_args: '-Wl,--wrap=log_forget_newest', dependencies: [raftd_dep], implicit_include_directories: false)
# Not tested: the syncs of log.repair and log.compact. Another sync follows before anything depends on them.
test('crash_log_mutants', find_program('mutants.sh'),
  args: [crash_log, 'log.sync', 'log.rename', 'log.truncate', 'log.create', 'hard_state.save', 'keep-empty-segment'],
  suite: 'crash', timeout: 300)

crash_faults = executable('crash_faults', 'crash_faults.c', 'mapping.c', 'store_round.c',
  link_args: ['-Wl,--wrap=mmap64,--wrap=munmap,--wrap=malloc,--wrap=calloc,--wrap=realloc'],
  link_with: [crash_lib, crash_model_lib], dependencies: [storaged_dep], implicit_include_directories: false)

# CI runs each program with its defaults. The numbers are the nightly histories: mixed, and long with the full replay.
foreach each : [
  [crash_store, ['crash'], '6000', '40'],
  [crash_log, ['crash'], '6000', '8'],
  [crash_faults, ['crash', 'short_search'], '2000', '4'],
]
  name = each[0].name()
  test(name, each[0], suite: each[1], timeout: 300, priority: 30)
  test(name + '_nightly', fresh_seed, args: [each[0], '--histories', each[2]], suite: ['nightly', 'models'],
    timeout: 3600)
  test(name + '_long_nightly', fresh_seed, suite: ['nightly', 'models'], timeout: 3600,
    args: [each[0], '--histories', each[3], '--long-every', '1', '--full-every', '1'])
endforeach
