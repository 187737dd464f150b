# Only the sources that enforce a limit of small_limits.h are compiled again. They precede the libraries.
small = {'c_args': ['-include', meson.current_source_dir() / 'small_limits.h'], 'implicit_include_directories': false}
top = '../../../..'

# storaged and the front ends have functions of the same names, so a shared library hides those of storaged.
small_storaged = static_library('small_storaged', top / 'storaged/serve/scans.c', top / 'storaged/serve/scan/walk.c',
  dependencies: storaged_dep, kwargs: small)
fuzz_backend = shared_library('fuzz_backend', 'backend.c', 'bus.c', 'world.c', link_whole: small_storaged,
  dependencies: storaged_dep, link_args: '-Wl,--exclude-libs=ALL,--wrap=checkpointer_check',
  override_options: ['b_lundef=false'], kwargs: small)

small_front = static_library('small_front', 'call.c', 'client.c', 'main.c', 'model.c',
  top / 'httpd/backend/reads/parts.c', top / 'httpd/backend/reads/views.c', top / 'httpd/http/budget.c',
  top / 'httpd/http/connection.c', top / 'httpd/http/request.c', top / 'httpd/http/request_client.c', top / 'httpd/http/request_outcome.c',
  dependencies: http2_dep, kwargs: small)

foreach name, parts : {
  'httpd': [httpd_dep, []],
  'etcdd': [etcd_dep, [top / 'httpd/http/exchange.c', top / 'httpd/http/http2.c', top / 'httpd/etcd/rpc/fetch.c',
    top / 'httpd/etcd/rpc/selection.c', top / 'httpd/etcd/rpc/splice.c', top / 'httpd/etcd/rpc/window.c',
    top / 'httpd/etcd/txn/evaluation.c', top / 'httpd/etcd/kv/range.c', top / 'httpd/http/outbox.c', top / 'httpd/http/output.c']],
}
  fuzz_front = executable('fuzz_' + name, name + '.c', parts[1], link_whole: small_front,
    link_with: fuzz_backend, dependencies: [parts[0], nghttp2],
    link_args: '-Wl,--wrap=epoll_wait,--wrap=epoll_pwait2,--wrap=logger_event,--wrap=request_add_body',
    kwargs: small)
  test('fuzz_' + name, fuzz_front, suite: ['unit', 'fuzz'], timeout: 300)
  test('fuzz_' + name + '_nightly', fresh_seed, args: [fuzz_front, '--seeds', '1000'], suite: ['nightly', 'models'],
    timeout: 1800)
endforeach
