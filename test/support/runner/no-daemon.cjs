// Loaded into each Node.js process that a test of the default tier starts, except in the tour. It
// stops a daemon, and tells setup.ts, because the test may have expected its command to fail.
if (/daemon.program\.cjs$/.test(process.argv[1] ?? '')) {
  require('node:fs').writeFileSync(process.env.TESTS_DAEMON_MARK, '');
  process.exit(1);
}
