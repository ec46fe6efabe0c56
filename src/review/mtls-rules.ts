// The rules about mutual TLS between clients and HSMs.
import { Unchecked } from './evidence.js';
import {
  ANCHOR_MARGIN_MS,
  backsKeyStore,
  differs,
  findExpiry,
  formatDate,
  isAdmin,
} from './case.js';
import { addAnchor, enforceMtls, ensureDefaultAdmin } from './remedies/mtls.js';
import { guide, unlessMtlsSupported, type ReviewRule } from './rule.js';

export const MTLS_RULES = {
  'mtls-off': {
    kind: 'advice',
    title: 'mutual TLS that is not enforced',
    harm: 'Reaching an HSM is enough to erase it.',
    remedy: 'Register a trust anchor, give each client a certificate, and set the enforcement.',
    source: guide('getting-started-setup-mtls'),
    exempt: (given) =>
      unlessMtlsSupported(given) || (backsKeyStore(given) && 'a key store forbids it'),
    *judge({ evidence }) {
      // it cannot be enforced without a trust anchor
      const isOff = !evidence.find('enforcement') && evidence.find('anchors')?.length === 0;
      const [level] = isOff ? ['none'] : evidence.need('enforcement');
      if (level === 'cluster') return;
      // enforcing it would cut off a key store
      if (evidence.listKnown('users').some(({ username }) => username === 'kmsuser'))
        evidence.need('keyStores');
      yield { text: `The enforcement level of mutual TLS is ${level}.`, repair: enforceMtls };
    },
  },
  'mtls-lockout': {
    kind: 'advice',
    title: 'mutual TLS that will lock everyone out',
    harm: 'Once no client can connect, nobody can lift it, and backups have the same settings.',
    remedy: 'Register a new trust anchor, and move all clients to it. Keep the user admin.',
    source: `inferred from the ${guide('cloudhsm_cli-cluster-mtls-set-enforcement')}`,
    exempt: (given) =>
      unlessMtlsSupported(given) ||
      (given.evidence.find('enforcement')?.[0] === 'none' && 'it is not enforced'),
    *judge({ evidence, atMs }) {
      evidence.need('enforcement');
      const admin = evidence.need('users').find(({ username }) => username === 'admin');
      if (!admin || !(isAdmin(admin) || differs(admin.role)))
        yield { about: 'admin', text: 'The user admin is gone.', repair: ensureDefaultAdmin };
      const ends = evidence
        .need('anchors')
        .map(({ certificate }) => findExpiry(certificate) ?? NaN);
      const lastMs = Math.max(...ends);
      if (Number.isNaN(lastMs)) throw new Unchecked('the trust anchors cannot be read');
      if (lastMs >= atMs + ANCHOR_MARGIN_MS) return;
      const text =
        ends.length === 0
          ? 'There is no trust anchor.'
          : `The last trust anchor ${lastMs < atMs ? 'ended' : 'ends'} on ${formatDate(lastMs)}.`;
      yield { about: 'anchors', text, repair: addAnchor };
    },
  },
} satisfies Record<string, ReviewRule>;
