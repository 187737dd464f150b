"""Deliberate bugs that only gRPC clients notice, in the form of durability_mutants.py."""

NOT_REFUSED = "REFUSED_STREAM after its head|is refused, but|although it was refused|is applied at|invalid frame"

GRPC_MUTANTS = [
    ("the GOAWAY of a refusal excludes calls that are being served", NOT_REFUSED, [
        ("httpd/http/exchange.c", "if (!each->request.is_sent_away && each->id > last_id)", "if (false)"),
    ]),
    ("the GOAWAY of a drain excludes the last call", NOT_REFUSED, [
        ("httpd/http/http2.c",
         "static void say_goodbye(struct http2 *http2) { "
         "http2_say_goodbye(http2, nghttp2_session_get_last_proc_stream_id(http2->session));",
         "static void say_goodbye(struct http2 *http2) { "
         "http2_say_goodbye(http2, MAX(0, nghttp2_session_get_last_proc_stream_id(http2->session) - 2));"),
    ]),
    ("a response that fills its window ends early", "lacks the rest of a message|responses and status", [
        ("httpd/http/exchange.c",
         "if (length == left && exchange->outcome == STREAM_END)", "if (exchange->outcome == STREAM_END)"),
    ]),
    ("a deadline in microseconds counts as nanoseconds", "ends before its deadline", [
        ("httpd/etcd/rpc/deadline.c", "*unit == 'n' ?", "*unit == 'u' ?"),
    ]),
    ("a cancelled watch goes on", "unknown watch", [
        ("httpd/etcd/watch/watch.c", ".canceled = true}); watch_stream_remove(watch);", ".canceled = true});"),
    ]),
    ("progress passes a watch that is behind", "without the change|goes back", [
        ("httpd/etcd/watch/progress.c", "reached = progress < reached ? progress : reached;",
         "reached = progress < needed ? needed : progress;"),
    ]),
    ("a renewal gets the response of the next one", "a renewal of the lease", [
        ("httpd/etcd/lease.c", "respond(&stream->duplex, STAILQ_FIRST(&stream->messages));",
         "respond(&stream->duplex, STAILQ_NEXT(STAILQ_FIRST(&stream->messages), link) ?: "
         "STAILQ_FIRST(&stream->messages));"),
    ]),
]
