# See README.md. The sanitizers have callbacks of their own, and would only make the search slow.
if get_option('sanitize') or get_option('fuzz')
  subdir_done()
endif
metered = static_library('metered', storaged_sources, proto_sources, c_args: '-fsanitize-coverage=trace-pc',
  dependencies: [common_dep, bus_dep, xxhash, gnutls], implicit_include_directories: false)
search = executable('conure-work-search', 'candidate.c', 'main.c', 'meter.c', 'world.c', link_with: metered,
  link_args: '-Wl,--wrap=memcmp,--wrap=memcpy,--wrap=crc32c', dependencies: [common_dep, tests_dep],
  implicit_include_directories: false)

test('work_search', search, args: ['--seed', '1'], suite: 'sim', timeout: 600, priority: 30)
test('work_search_nightly', fresh_seed, args: [search, '--candidates', '1000', '--mutations', '500', '--long-keys', '261120'],
  suite: ['nightly', 'models'], timeout: 3600)
# The most expensive entry that is known; a search finds it only with some seeds.
test('work_largest_delete_nightly', search, suite: ['nightly', 'models'], timeout: 900, args: [
  '--seed', '1', '--long-keys', '261120',
  'kind=eval client=all_permissions wrapper=once compares=3 of=long_keys keys=all target=lease ' +
  'operations=1 of=long_keys keys=all operation=delete_previous'])
