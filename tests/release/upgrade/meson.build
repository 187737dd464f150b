# These build the previous release first.
upgrades = {
  'test_upgrade': {'part': 'load', 'with': files('upgrade_nodes.c', 'upgrade_work.c')},
  'test_upgrade_finish': {'part': 'faults', 'with': files('upgrade_nodes.c', 'upgrade_work.c')},
  'test_upgrade_mixed': {'part': 'faults', 'with': files('upgrade_nodes.c', 'upgrade_work.c',
    'upgrade_reads.c', 'upgrade_status.c')},
  'test_upgrade_launcher': {'part': 'faults', 'with': []},
}
foreach name, upgrade : upgrades
  program = executable('integration_' + name, name + '.c', upgrade['with'], link_with: integration_lib,
    c_args: '-DFILES_OF_0_3="@0@"'.format(meson.project_source_root() / 'tests/release/names/files/0.3.0-2af833fe-etcd.tar.xz'),
    dependencies: [tests_dep, proto_dep, check, curl, threads], implicit_include_directories: false)
  test(name, find_program('../previous_release.sh'), suite: ['nightly', upgrade['part']], timeout: 3600, priority: 10,
    is_parallel: upgrade['part'] == 'faults', args: [meson.project_build_root(), program], depends: binaries,
    env: {'CONURE_BIN': meson.project_build_root(), 'CONURE_NIGHTLY': '1'})
  if name == 'test_upgrade_finish'
    test('rolling_upgrade', find_program('../previous_release.sh'), suite: 'integration', timeout: 1800, priority: 10,
      args: [meson.project_build_root(), program], depends: binaries,
      env: {'CONURE_BIN': meson.project_build_root(), 'CK_RUN_CASE': 'test_upgrade_after_an_unfinished_one'})
  endif
endforeach
test('unfinished_upgrade', find_program('../previous_release.sh'), suite: ['nightly', 'faults'], timeout: 3600, depends: binaries,
  args: [meson.project_build_root(), find_program('unfinished.py').full_path(), meson.project_build_root()])
