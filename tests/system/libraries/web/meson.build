web_servers = {'gunicorn': 'Gunicorn', 'gunicorn_preload': 'GunicornPreload', 'uwsgi': 'Uwsgi', 'node': 'Node', 'node_fetch': 'NodeFetch'}
foreach name, server : web_servers
  test('client_web_' + name, find_program('servers.py'), suite: ['nightly', 'programs'], timeout: 1800, depends: binaries,
    args: [meson.project_build_root(), server], env: downloads)
endforeach
