# The code that is simulated counts its basic blocks, as a measure of work that does not depend on the machine.
sim_watch_code = static_library('sim_watch_code',
  '../../../../httpd/backend/reads/changes.c',
  '../../../../httpd/etcd/rpc/duplex.c',
  '../../../../httpd/etcd/watch/events.c',
  '../../../../httpd/etcd/watch/progress.c',
  '../../../../httpd/etcd/watch/stream.c',
  '../../../../httpd/etcd/watch/watch.c',
  '../../../../httpd/feed/chunk.c',
  '../../../../httpd/feed/feed.c',
  '../../../../httpd/feed/filter.c',
  c_args: '-fsanitize-coverage=trace-pc', dependencies: common_dep, implicit_include_directories: false)
# If that code needs a further function of its process, add it to process.c.
sim_watch_lib = static_library('sim_watch',
  'expect.c',
  'owners.c',
  'process.c',
  'store.c',
  'streams.c',
  '../../../../httpd/backend/reads/bounds.c',
  '../../../../httpd/backend/writes/key_limits.c',
  '../../../../httpd/etcd/rpc/errors.c',
  '../../../../httpd/etcd/rpc/frame.c',
  '../../../../httpd/etcd/rpc/keys.c',
  '../../../../httpd/http/busy_request.c',
  '../../../../httpd/http/stream.c',
  c_args: '-Wno-unused-parameter', dependencies: common_dep, implicit_include_directories: false)
sim_watch_libs = [sim_watch_lib, sim_watch_code, etcd_codec_lib, proto_lib]
sim_watch = executable('conure-sim-watch', 'main.c',
  link_with: sim_watch_libs, dependencies: common_dep, implicit_include_directories: false)

test('sim_watch', sim_watch, args: ['--seeds', '5000'], suite: 'sim', timeout: 120)
test('sim_watch_ids', sim_watch, args: ['--ids', '40000'], suite: ['sim', 'short_search'], timeout: 120)
# CI runs the suite `unit` with AddressSanitizer, which also finds leaks.
test('sim_watch_short', sim_watch, args: ['--seed', '10000', '--seeds', '500'], suite: 'unit', timeout: 120)
test('sim_watch_nightly', fresh_seed, args: [sim_watch, '--seeds', '50000'], suite: ['nightly', 'models'], timeout: 3600)
# Run it after changes to the code above: meson test -C build --setup nightly sim_watch_mutants
test('sim_watch_mutants', find_program('mutants.py'), suite: ['nightly', 'mutants'], timeout: 1800,
  args: [meson.project_source_root(), meson.current_build_dir() / 'mutants', sim_watch_libs, common_lib])
