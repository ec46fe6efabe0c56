// A daemon that gives up on silent connections early, so that tests need not wait for that.
void import('../../../dist/core/limits.js').then(({ LIMITS }) => {
  const short = {
    handshake_timeout_ms: 3_000,
    frame_stall_ms: 3_000,
    close_grace_ms: 500,
    p11_module_timeout_ms: 3_000,
  };
  Object.assign(LIMITS, short);
  return import('../../../dist/daemon/main.js');
});
