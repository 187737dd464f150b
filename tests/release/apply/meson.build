# See README.md.
apply_trace = executable('conure-apply-trace', 'trace.c', dependencies: storaged_dep, implicit_include_directories: false)
apply_compare = find_program('compare.py')

apply_digests = {
  'apply_digest': ['--version', '12', '--digest', 'c898dde0f01b9f5fc4921088ab8d7fa3'],
  'apply_digest_0_8': ['--version', '11', '--digest', '48ed5496e4f449c74141dba3b36b079e'],
  'apply_digest_0_6': ['--version', '9', '--digest', 'daa79bd61d3197532894e536e41213f5'],
  'apply_digest_0_5': ['--version', '8', '--digest', 'd6ad4a79e6d300c1aa7b3f711b64d6e8'],
  'apply_digest_0_4': ['--version', '7', '--digest', '30ecc198fcf285962864ea912d7158cb'],
}
foreach name, arguments : apply_digests
  test(name, apply_compare, args: [apply_trace, arguments], suite: 'unit', timeout: 120, env: {'PYTHONDONTWRITEBYTECODE': '1'})
endforeach
test('apply_like_previous', find_program('../previous_release.sh'), suite: ['nightly', 'models'], timeout: 3600,
  args: [meson.project_build_root(), fresh_seed.full_path(), apply_compare.full_path(), apply_trace, '--runs', '250'],
  env: {'PYTHONDONTWRITEBYTECODE': '1'})
