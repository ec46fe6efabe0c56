// Loaded into each Node.js process that a test of the default tier starts, except in the tour.
if (/daemon.program\.cjs$/.test(process.argv[1] ?? '')) {
  throw new Error('A test that starts a daemon belongs in a file named *.slow.test.ts.');
}
