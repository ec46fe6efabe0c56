// The pairs that have ever failed. This file must not have the tag that CI leaves out.
import type { Scene } from '../support/overlap/operations.js';
import { P11_TABLES } from '../support/overlap/p11-files.js';
import { P11Scene } from '../support/overlap/p11-scene.js';
import { testRegressions, type Suite } from '../support/overlap/pairs.js';
import { SUITES } from '../support/overlap/suites.js';

for (const suite of Object.values(SUITES)) testRegressions(suite as Suite<Scene>);

// CI runs the other tables of PKCS #11 in their own file
testRegressions({
  name: 'PKCS #11 with the softhsm profile',
  open: () => P11Scene.open('softhsm'),
  tables: P11_TABLES.softhsm,
});
testRegressions({
  name: 'new PKCS #11 objects',
  open: () => P11Scene.open('cloudhsm'),
  tables: P11_TABLES.creations,
});
