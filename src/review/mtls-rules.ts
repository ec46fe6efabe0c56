// The rules about mutual TLS between clients and HSMs.
import { Unchecked } from './evidence.js';
import { backsKeyStore } from './network-rules.js';
import {
  DAY_MS,
  findExpiry,
  formatDate,
  guide,
  unlessRunning,
  type Case,
  type ReviewRule,
} from './rule.js';
import { isAdmin } from './user-rules.js';

const EXPIRY_DAYS = 90;

const unlessSupported = (given: Case): string | false =>
  unlessRunning(given) || (given.cluster.HsmType === 'hsm1.medium' && 'hsm1.medium lacks it');

export const MTLS_RULES = {
  'mtls-off': {
    kind: 'advice',
    title: 'mutual TLS that is not enforced',
    harm: 'Reaching an HSM is enough to erase it.',
    remedy: 'Register a trust anchor, give each client a certificate, and set the enforcement.',
    source: guide('getting-started-setup-mtls'),
    exempt: (given) => unlessSupported(given) || (backsKeyStore(given) && 'a key store forbids it'),
    *judge({ evidence }) {
      // it cannot be enforced without a trust anchor
      const isOff = !evidence.find('enforcement') && evidence.find('anchors')?.length === 0;
      const [level] = isOff ? ['none'] : evidence.need('enforcement');
      if (level === 'cluster') return;
      // enforcing it would cut off a key store
      if (evidence.listKnown('users').some(({ username }) => username === 'kmsuser'))
        evidence.need('keyStores');
      yield { text: `The level is ${level}.` };
    },
  },
  'mtls-lockout': {
    kind: 'advice',
    title: 'mutual TLS that will lock everyone out',
    harm: 'Once no client can connect, nobody can lift it, and backups have the same settings.',
    remedy: 'Register a new trust anchor, and keep the user admin, who alone can lift it.',
    source: `inferred from the ${guide('cloudhsm_cli-cluster-mtls-set-enforcement')}`,
    exempt: (given) =>
      unlessSupported(given) ||
      (given.evidence.find('enforcement')?.[0] === 'none' && 'it is not enforced'),
    *judge({ evidence, atMs }) {
      evidence.need('enforcement');
      if (!evidence.need('users').some((one) => one.username === 'admin' && isAdmin(one)))
        yield { about: 'admin', text: 'The user admin is gone.' };
      const ends = evidence
        .need('anchors')
        .map(({ certificate }) => findExpiry(certificate) ?? NaN);
      const lastMs = Math.max(...ends);
      if (Number.isNaN(lastMs)) throw new Unchecked('the trust anchors cannot be read');
      if (ends.length === 0) yield { about: 'anchors', text: 'There is no trust anchor.' };
      else if (lastMs < atMs + EXPIRY_DAYS * DAY_MS)
        yield { about: 'anchors', text: `The last trust anchor ends on ${formatDate(lastMs)}.` };
    },
  },
} satisfies Record<string, ReviewRule>;
