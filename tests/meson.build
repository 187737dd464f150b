# support/run/parts.py groups the suites into the parts of deploy/test.sh; see README.md.
clean = find_program('support/run/clean.sh')
downloads = {'CONURE_DOWNLOADS': '1'}
python_path = {'PYTHONPATH': meson.current_source_dir(), 'PYTHONDONTWRITEBYTECODE': '1'} # see support/lib/README.md
# The timeouts only end tests that hang; the multiplier is for busy machines.
add_test_setup('default', exe_wrapper: clean, exclude_suites: ['nightly', 'bench', 'other_release'], timeout_multiplier: 5,
  env: python_path + {'CK_TIMEOUT_MULTIPLIER': '5'}, is_default: true)
add_test_setup('nightly', exe_wrapper: clean, env: python_path + {'CONURE_NEW_SEEDS': '1'})
test('test_run', find_program('support/run/test_run.py'), suite: 'tidy', timeout: 120,
  env: {'CONURE_BIN': meson.project_build_root()})
subdir('support')
subdir('unit')
subdir('search')
subdir('bench')
subdir('system')
subdir('etcd_compat')
subdir('release')
subdir('bench/bounds')
