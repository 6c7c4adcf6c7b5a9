vcl 4.1;
backend reader {
  .host = "kinto-reader";
  .port = "8888";
  .first_byte_timeout = 60s;
}
backend writer {
  .host = "kinto";
  .port = "8888";
  .max_connections = 20;
}
sub vcl_recv {
  if (req.url !~ "^/v1/") {
    return (synth(404));
  }
  if (req.http.Authorization) {
    set req.backend_hint = writer;
  }
}
sub vcl_backend_fetch {
  set bereq.http.Connection = "close";
}
sub vcl_backend_response {
  if (beresp.status >= 400 && bereq.is_bgfetch) {
    return (abandon);
  }
  if (beresp.status == 200 && bereq.url ~ "/records$") {
    set beresp.ttl = 60s;
    set beresp.grace = 30s;
    return (deliver);
  }
  return (pass);
}
