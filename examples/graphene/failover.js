// Signs with one key in one session, while each HSM of the cluster is killed in turn.
import { execFileSync } from 'node:child_process';
import graphene from 'graphene-pk11';

const { KEYSPAN_PKCS11_MODULE, KEYSPAN_P11_PIN } = process.env;
if (!KEYSPAN_PKCS11_MODULE) throw new Error('Start this program with: keyspan run -- node failover.js');

const keyspan = (...args) => JSON.parse(execFileSync('keyspan', [...args, '--json']));

function generateKeys(session) {
  // token keys are stored on every HSM, whereas a session key would be lost with its HSM
  const common = { token: true, label: 'orders' };
  const paramsEC = graphene.NamedCurve.getByName('secp256r1').value;
  return session.generateKeyPair(
    graphene.KeyGenMechanism.EC,
    { ...common, paramsEC, verify: true },
    { ...common, sign: true },
  );
}

function signAndVerify(session, { privateKey, publicKey }) {
  const order = Buffer.from('an order of ten');
  const signature = session.createSign('ECDSA_SHA256', privateKey).once(order);
  if (!session.createVerify('ECDSA_SHA256', publicKey).once(order, signature)) {
    throw new Error('The signature is not valid.');
  }
}

const library = graphene.Module.load(KEYSPAN_PKCS11_MODULE);
library.initialize();
try {
  const { RW_SESSION, SERIAL_SESSION } = graphene.SessionFlag;
  const session = library.getSlots(0).open(RW_SESSION | SERIAL_SESSION);
  session.login(KEYSPAN_P11_PIN);
  const keys = generateKeys(session);
  signAndVerify(session, keys);
  console.log('Signed with all HSMs running.');

  // the program cannot tell which HSM serves its session, so it kills each one
  for (const { id, az } of keyspan('status').cluster.hsms) {
    const { state } = keyspan('hsm', 'kill', id);
    try {
      signAndVerify(session, keys);
      console.log(`Signed while the HSM in ${az} was ${state}.`);
    } finally {
      keyspan('hsm', 'start', id);
    }
  }
} finally {
  library.finalize();
}
