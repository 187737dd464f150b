# A real browser that uses the console of real nodes. CI always runs these two, and the others after related changes.
always = ['test_changes', 'test_frame']
foreach name : [
  'test_access',
  'test_actions',
  'test_busiest',
  'test_certificate',
  'test_cluster',
  'test_changes',
  'test_current',
  'test_deleted',
  'test_editor',
  'test_expiry',
  'test_faults',
  'test_folder',
  'test_frame',
  'test_history',
  'test_import_rules',
  'test_insight',
  'test_keys',
  'test_locks',
  'test_outdated',
  'test_pages',
  'test_prefixes',
  'test_properties',
  'test_proxy',
  'test_tokens',
  'test_transfer',
  'test_typing',
]
  test('console_' + name, find_program(name + '.py'), suite: name in always ? 'console_basics' : 'console',
    priority: name == 'test_transfer' ? 10 : 0, # it is long, and would run alone at the end
    timeout: 300, depends: binaries, env: {'CONURE_BIN': meson.project_build_root()})
endforeach

foreach name, cases : {'test_access': 'every_view', 'test_outdated': 'SilentNodeTest'}
  test('console_' + name + '_of_all_views', find_program(name + '.py'), suite: ['nightly', 'faults'], timeout: 600,
    args: ['-k', cases], depends: binaries, env: {'CONURE_BIN': meson.project_build_root(), 'CONURE_NIGHTLY': '1'})
endforeach

test('console_test_replace', find_program('test_replace.py'), suite: ['nightly', 'faults'], timeout: 600,
  depends: binaries, env: {'CONURE_BIN': meson.project_build_root()})

test('console_test_load', find_program('test_load.py'), suite: ['nightly', 'faults'], timeout: 1200, priority: 10,
  args: ['-k', 'open_page'], depends: binaries, env: {'CONURE_BIN': meson.project_build_root()})

# Busy neighbours lengthen the browser's CPU time, so its bounds need an idle machine.
test('console_test_load_bench', find_program('test_load.py'), suite: 'bench', is_parallel: false, timeout: 300,
  args: ['-k', '100000_keys'], depends: binaries, env: {'CONURE_BIN': meson.project_build_root()})

test('console_test_current_bench', find_program('test_current.py'), suite: 'bench', is_parallel: false, timeout: 300,
  args: ['-k', 'next_poll'], depends: binaries, env: {'CONURE_BIN': meson.project_build_root(), 'CONURE_BENCH': '1'})
