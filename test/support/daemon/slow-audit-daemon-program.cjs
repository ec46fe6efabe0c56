// A daemon that writes its audit log late, so that a reader who does not wait misses a record.
void import('../../../dist/core/limits.js').then(({ LIMITS }) => {
  Object.assign(LIMITS, { audit_flush_ms: 1_500 });
  return import('../../../dist/daemon/main.js');
});
