// Steps that set up, rotate and lift mutual TLS.
import { ANCHOR_MARGIN_MS, findExpiry, isAdmin, listCopies } from '../case.js';
import type { Item } from '../outputs.js';
import { findStoreOfOrigin } from '../stores.js';
import { createUser, runAsAdmin } from './admins.js';
import { refreshCopy } from './backups.js';
import { createAuthority } from './certificates.js';
import type { Change } from './logins.js';
import { needsLookup } from './lookups.js';
import { Obstacle, type Plan, type PlannedUser, type Repair } from './plan.js';
import { variable } from './shell.js';
import { sh, type Word } from '../../../core/text/shell-words.js';
import { findPlanned } from './users.js';

const LIST_ANCHORS = 'cluster mtls list-trust-anchors';
const ANCHORS_MAX = 2;

const findEnd = ({ certificate }: Item<'anchors'>): number => findExpiry(certificate) ?? 0;

/** @returns the one that expires first, first */
function needAnchors(plan: Plan): Item<'anchors'>[] {
  const anchors = plan.given.evidence.find('anchors');
  if (!anchors) throw needsLookup('the trust anchors');
  return anchors.sort((a, b) => findEnd(a) - findEnd(b));
}

/** Only the admin with this name can set the enforcement. */
export function ensureDefaultAdmin(plan: Plan): PlannedUser {
  const user = findPlanned(plan, 'admin');
  if (user && isAdmin(user)) return user;
  if (user) {
    throw new Obstacle((instead) =>
      instead.add(
        "Ask AWS's support. Only the admin named admin can set the enforcement, and the user " +
          'of that name has another role.',
      ),
    );
  }
  const text =
    'Create the user admin again. AWS does not say whether this new user can set the enforcement.';
  return createUser(plan, text, { name: 'admin', role: 'admin' });
}

function setEnforcement(plan: Plan, level: string, step: Omit<Change, 'command'>): void {
  const command = `cluster mtls set-enforcement --level ${level}`;
  runAsAdmin(plan, 'cluster', { ...step, command }, ensureDefaultAdmin(plan));
  plan.state.isEnforced = level !== 'none';
}

export function liftEnforcement(plan: Plan): void {
  if (!plan.state.isEnforced) return;
  const text =
    'From a client that has a certificate, stop enforcing mutual TLS. Only the security ' +
    'group then keeps other hosts out.';
  setEnforcement(plan, 'none', { text });
}

function moveClients(plan: Plan, ca: Record<'certificate' | 'key', Word>): void {
  plan.add(
    'Give each client a key without a passphrase, and a certificate. Run the third command ' +
      "where the CA's key is, and the others on the client.",
    [
      '[ -e hsm-client.key ] || openssl genrsa -out hsm-client.key 2048',
      'openssl req -new -key hsm-client.key -subj /CN=hsm-client -out hsm-client.csr',
      sh`openssl x509 -req -in hsm-client.csr -CA ${ca.certificate} -CAkey ${ca.key}
      -CAcreateserial -days 1826 -out hsm-client.crt`,
      sh`cat hsm-client.crt ${ca.certificate} > hsm-client.pem`,
    ],
  );
  plan.add(
    'As root, give the key and the certificate to the CLI, and likewise to ' +
      'configure-pkcs11, -jce and -dyn. Restart ' +
      'the applications, and make sure that each still connects.',
    [
      'configure-cli --client-cert-hsm-tls-file "$PWD/hsm-client.pem" ' +
        '--client-key-hsm-tls-file "$PWD/hsm-client.key"',
      plan.cli(LIST_ANCHORS),
    ],
  );
}

const CHOSEN_CA = { certificate: variable('CLIENT_CA'), key: variable('CLIENT_CA_KEY') };

/** The newest of the old anchors stays, so that a forgotten client keeps working. */
function registerAnchor(plan: Plan): void {
  if (!plan.begin('trust anchor')) return;
  const anchors = needAnchors(plan);
  const [oldest, other] = anchors.map((anchor) => anchor['certificate-reference']);
  if (oldest !== undefined && anchors.length >= ANCHORS_MAX) {
    plan.add(
      `A cluster can have only two trust anchors, so ${oldest} must go. First move its clients, ` +
        `including this one, to ${other}. Look up the CA behind that trust anchor, and its key.`,
    );
    moveClients(plan, CHOSEN_CA);
    const command = sh`cluster mtls deregister-trust-anchor --certificate-reference ${oldest}`;
    runAsAdmin(plan, 'cluster', {
      text: `Deregister ${oldest}, which disconnects its clients.`,
      command,
    });
  }
  const ca = createAuthority(plan, 'clients');
  const command = sh`cluster mtls register-trust-anchor --path ${ca.certificate}`;
  runAsAdmin(plan, 'cluster', { text: 'Register the CA as a trust anchor.', command });
  moveClients(plan, ca);
}

/** A copy in another region lacks a new trust anchor, and so would refuse the clients. */
function renewCopy(plan: Plan): void {
  const [copy] = listCopies(plan.given);
  if (!copy || !plan.state.done.has('trust anchor')) return;
  plan.add('The copies in other regions lack the new anchor, so keep the keys of earlier CAs.');
  // that finding comes last, so its copy has more of the repairs
  if (!plan.isOpen('stale-remote-backup')) refreshCopy(plan, copy);
}

export function addAnchor(plan: Plan): void {
  registerAnchor(plan);
  renewCopy(plan);
}

/** Once the enforcement is lifted, no client needs a trust anchor. */
export const whileEnforced =
  (repair: Repair): Repair =>
  (plan) => {
    if (plan.state.isEnforced) repair(plan);
  };

export function enforceMtls(plan: Plan): void {
  const { evidence, atMs } = plan.given;
  const lookup = evidence.find('keyStores') ? [] : [plan.aws('kms describe-custom-key-stores')];
  plan.add(
    'Go on only if this cluster is not meant for a KMS key store, because KMS cannot use ' +
      "mutual TLS. If it is meant for a key store, or is Keyspan's default cluster, accept this " +
      'finding with --baseline.',
    lookup,
  );
  const store = findStoreOfOrigin(plan.given);
  if (store) {
    plan.add(
      `This cluster was restored from the cluster of the key store ${store.CustomKeyStoreId}. ` +
        'Stop here if that store may ever move to this one.',
    );
  }
  const newest = needAnchors(plan).at(-1);
  if (newest && findEnd(newest) >= atMs + ANCHOR_MARGIN_MS) {
    plan.add(
      `Look up the CA behind the trust anchor ${newest['certificate-reference']}, and its key.`,
    );
    moveClients(plan, CHOSEN_CA);
  } else {
    registerAnchor(plan);
  }
  const text =
    'Enforce mutual TLS, which disconnects every client without a certificate. If you then lose ' +
    'the keys of the CA and the clients, you lose the cluster and its later backups.';
  setEnforcement(plan, 'cluster', { text });
  renewCopy(plan);
}

export function repeatRegistration(plan: Plan, reference: string): void {
  const filter = '.data.trust_anchors[] | select(.["certificate-reference"] == $id) | .certificate';
  plan.add(
    `Look up whether ${reference} was being registered or deregistered. To finish a ` +
      'deregistration, repeat that command instead. Otherwise save its certificate.',
    [
      `${plan.cli(LIST_ANCHORS)} | ${sh`jq -r --arg id ${reference} ${filter}`} > ` +
        'listed-anchor.crt',
    ],
  );
  const text =
    'Register the trust anchor again. The HSMs that have it already may report an error.';
  runAsAdmin(plan, 'cluster', {
    text,
    command: 'cluster mtls register-trust-anchor --path listed-anchor.crt',
  });
}
