# The files of the console, embedded in httpd. index.html must be the first one.
console_sources = [
  'index.html',
  'icon.svg',
  'main.js',
  'style.css',
  'core/address.js',
  'core/api.js',
  'core/brief.js',
  'core/bytes.js',
  'core/csv.js',
  'core/dialog.js',
  'core/diff.js',
  'core/dom.js',
  'core/entries.js',
  'core/events.js',
  'core/expiry.js',
  'core/folder.js',
  'core/follow.js',
  'core/formats.js',
  'core/json.js',
  'core/leases.js',
  'core/live.js',
  'core/merge.js',
  'core/present.js',
  'core/restore.js',
  'core/time.js',
  'core/undo.js',
  'core/units.js',
  'core/write.js',
  'views/changes.js',
  'views/cluster.css',
  'views/cluster.js',
  'views/command.js',
  'views/deleted.js',
  'views/editor.css',
  'views/editor.js',
  'views/folder.js',
  'views/health.js',
  'views/history.css',
  'views/keys.js',
  'views/leases.js',
  'views/locks.js',
  'views/members.js',
  'views/merging.js',
  'views/moment.js',
  'views/node.js',
  'views/owners.css',
  'views/past.js',
  'views/plot.js',
  'views/plots.js',
  'views/rights.js',
  'views/rows.js',
  'views/search.js',
  'views/title.js',
  'views/tokens.js',
  'views/transfer.js',
  'views/tree.css',
  'views/tree.js',
  'views/value.js',
  'views/versions.js',
]
# The libraries that the console loads on demand. Each is in a folder of the option browser_libraries, under its name or
# under its `path`.
console_libraries = {
  'js-yaml.js': {'path': 'js_yaml/data/js-yaml.js', 'package': 'python3-xstatic-js-yaml', 'use': 'validate YAML'},
}
console_arguments = []
foreach source : console_sources
  console_arguments += meson.current_source_dir() / source + '=' + source
endforeach
library_files = []
foreach name, library : console_libraries
  found = ''
  foreach folder : get_option('browser_libraries')
    foreach path : [folder / name, folder / library['path']]
      if found == '' and import('fs').is_file(path)
        found = path
        library_files += path
      endif
    endforeach
  endforeach
  if found == ''
    warning('@0@ is missing, so the console cannot @1@: install @2@, or set -Dbrowser_libraries=FOLDER'.format(
      name, library['use'], library['package']))
  endif
  console_arguments += ['--library', found + '=' + name]
endforeach
console_files = custom_target('files.inc', output: 'files.inc', capture: true, depend_files: files(console_sources, library_files),
  command: [find_program('embed.py'), console_arguments])
