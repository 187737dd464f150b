# See README.md.
apply_trace = executable('conure-apply-trace', 'trace.c', dependencies: storaged_dep, implicit_include_directories: false)
apply_compare = find_program('compare.py')

test('apply_digest', apply_compare, args: [apply_trace, '--digest', '30ecc198fcf285962864ea912d7158cb'], suite: 'unit', timeout: 120,
  env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('apply_like_previous', find_program('../previous_release.sh'), suite: ['nightly', 'models'], timeout: 3600,
  args: [meson.project_build_root(), fresh_seed.full_path(), apply_compare.full_path(), apply_trace, '--runs', '250'],
  env: {'PYTHONDONTWRITEBYTECODE': '1'})
