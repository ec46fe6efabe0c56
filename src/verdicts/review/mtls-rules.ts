// The rules about mutual TLS between clients and HSMs.
import { isOtherUser, Unchecked, UnknownValue } from './evidence.js';
import { ANCHOR_MARGIN_MS, differs, findExpiry, formatDate, isAdmin } from './case.js';
import { addAnchor, enforceMtls, ensureDefaultAdmin, whileEnforced } from './remedies/mtls.js';
import { guide, unlessMtlsSupported, type ReviewRule } from './rule.js';
import { backsKeyStore, findStrayStore } from './stores.js';

export const MTLS_RULES = {
  'mtls-off': {
    kind: 'advice',
    title: 'mutual TLS that is not enforced',
    problem: 'The cluster does not enforce mutual TLS',
    expectation: 'The cluster enforces mutual TLS',
    harm: 'Any host that can reach an HSM can erase it without logging in.',
    fix:
      'Unless the cluster is for a KMS key store, give each client a certificate, then enforce ' +
      'mutual TLS.',
    source: guide('getting-started-setup-mtls'),
    exempt: (given) =>
      unlessMtlsSupported(given) ||
      (backsKeyStore(given) && 'a KMS key store cannot use mutual TLS'),
    *judge(given) {
      const { evidence, cluster } = given;
      // it cannot be enforced without a trust anchor
      const isOff = !evidence.find('enforcement') && evidence.find('anchors')?.length === 0;
      const [level] = isOff ? ['none'] : evidence.need('enforcement');
      if (level === 'cluster') return;
      // enforcing it would cut off a key store
      const users = evidence.listKnown('users', isOtherUser('kmsuser'));
      if (users.some(({ username }) => username === 'kmsuser')) evidence.need('keyStores');
      const stray = findStrayStore(given)?.CustomKeyStoreId;
      if (stray)
        throw new Unchecked(`${stray} may need this cluster, and KMS cannot use mutual TLS`);
      const text = isOff
        ? `${cluster.ClusterId} has no trust anchor, which mutual TLS needs.`
        : `${cluster.ClusterId} enforces mutual TLS at the level "${level}" instead of "cluster".`;
      yield { text, repair: enforceMtls };
    },
  },
  'mtls-lockout': {
    kind: 'advice',
    title: 'mutual TLS that will lock everyone out',
    problem: 'Mutual TLS may lock everyone out of the cluster',
    expectation: 'A trust anchor lasts another 90 days, and the user admin exists',
    harm:
      'Only the user named admin can switch mutual TLS off, and that user needs a client that ' +
      'can still connect. Restoring a backup also restores its mutual TLS settings.',
    example: 'you risk a lockout if mutual TLS is enforced and the only trust anchor expires soon.',
    fix: 'Keep the user admin, and move the clients to a trust anchor that lasts.',
    source: `inferred from the ${guide('cloudhsm_cli-cluster-mtls-set-enforcement')}`,
    exempt: (given) =>
      unlessMtlsSupported(given) ||
      (given.evidence.find('enforcement')?.[0] === 'none' && 'mutual TLS is not enforced'),
    *judge({ evidence, atMs }) {
      evidence.need('enforcement');
      const users = evidence.need('users', isOtherUser('admin'));
      const admin = users.find(({ username }) => username === 'admin');
      if (!admin || !(isAdmin(admin) || differs(admin.role)))
        yield {
          about: 'admin',
          text: 'The cluster has no admin with the name "admin".',
          repair: whileEnforced(ensureDefaultAdmin),
        };
      const ends = evidence
        .need('anchors')
        .map(({ certificate }) => findExpiry(certificate) ?? NaN);
      const lastMs = Math.max(...ends);
      if (Number.isNaN(lastMs)) throw new UnknownValue('the trust anchors cannot be read');
      if (lastMs >= atMs + ANCHOR_MARGIN_MS) return;
      const verb = lastMs < atMs ? 'expired' : 'expires';
      const text =
        ends.length === 0
          ? 'There is no trust anchor.'
          : `The last trust anchor ${verb} on ${formatDate(lastMs)}.`;
      yield { about: 'anchors', text, repair: whileEnforced(addAnchor) };
    },
  },
} satisfies Record<string, ReviewRule>;
