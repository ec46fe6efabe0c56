// @module-tag long
// @module-tag etcd
// @module-tag faketime
// @module-tag haproxy
// @module-tag network
import { describe, expect, test } from 'vitest';
import { runScenario } from '../../scripts/lab/sandbox.mjs';

const PATIENCE_MS = 900_000;
const etcd = process.env['TESTS_ETCD'] ?? 'etcd';

// only Linux has network namespaces
describe('three machines', { tags: 'linux' }, () => {
  test(
    'lose nothing and keep serving while each is killed in turn',
    async () => {
      const report = await runScenario('failover', { etcd });
      expect(report).toMatchObject({ lost: [], allowed: [], publicKeys: 1 });
      for (const load of ['cryptography', 'keyStore', 'denials']) {
        expect(report[load].errors, load).toEqual([]);
      }
      expect(report.kills).toHaveLength(3);
      expect(report.kills[0].wasLeader).toBe(true);
      for (const { signatures, keptKey } of report.kills) {
        expect([signatures > 0, keptKey]).toEqual([true, true]);
      }
    },
    PATIENCE_MS,
  );

  test(
    "keep their keys through the manual's restart, restore, replacement and move",
    async () => {
      const { passed } = await runScenario('recovery', { etcd });
      expect(passed).toEqual(['restart', 'restore', 'replace', 'move']);
    },
    PATIENCE_MS,
  );

  // `scripts/lab/run history` injects every fault, with the default lease
  test(
    'return no lost, resurrected or stale record under pauses and partitions',
    async () => {
      const faults = ['pause-leader', 'follower-mute-to-etcd', 'leader-cannot-call'];
      const short = { operations: 2_000, readers: 3, leaseSeconds: 2, electionMs: 400 };
      const report = await runScenario('history', { etcd, faults, ...short });
      expect(report.problems, JSON.stringify(report.problems, null, 2)).toEqual([]);
      // the faults had an effect
      expect(report.failed).toBeGreaterThan(0);
    },
    PATIENCE_MS,
  );
});
