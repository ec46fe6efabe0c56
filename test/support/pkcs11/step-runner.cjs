// Performs the steps of test/support/pkcs11/random-programs.ts with the module in its argument. It
// answers each step with a message that has the error, or what a search has found.
const p11 = require('pkcs11js');

const [module_, pin] = process.argv.slice(2);
const library = new p11.PKCS11();
library.load(module_);

const bytes = (length) => Buffer.alloc(length, 1);
const toBuffer = (value) => (value instanceof Uint8Array ? Buffer.from(value) : value);
const toTemplate = (attributes) =>
  Object.entries(attributes).map(([type, value]) => ({ type: +type, value: toBuffer(value) }));

function toMechanism({ mechanism, parameter }) {
  if (!parameter) return { mechanism };
  if (parameter instanceof Uint8Array) return { mechanism, parameter: toBuffer(parameter) };
  const fields = Object.entries(parameter).map(([name, value]) => [name, toBuffer(value)]);
  return { mechanism, parameter: Object.fromEntries(fields) };
}

let slot;
let session;
const handles = new Map();

function search(attributes) {
  library.C_FindObjectsInit(session, toTemplate(attributes));
  const found = library.C_FindObjects(session, 100);
  library.C_FindObjectsFinal(session);
  return found;
}

function find(label) {
  const handle = handles.get(label) ?? search({ [p11.CKA_LABEL]: label })[0];
  if (!handle) throw new Error(`no object is called ${label}`);
  return handle;
}

const keep = (attributes, handle) => handles.set(attributes[p11.CKA_LABEL], handle);

function run(kind, { mechanism, key, isMultiPart }, input) {
  library[`C_${kind}Init`](session, toMechanism(mechanism), ...(key ? [find(key)] : []));
  const room = () => Buffer.alloc(input.length + 1024);
  if (!isMultiPart) return library[`C_${kind}`](session, input, room());
  const isCipher = kind.endsWith('crypt');
  const first = library[`C_${kind}Update`](session, input, ...(isCipher ? [room()] : []));
  return Buffer.concat([isCipher ? first : bytes(0), library[`C_${kind}Final`](session, room())]);
}

const STEPS = {
  start() {
    // AWS's library starts a process each time, which would take most of the test's time
    if (slot && module_.includes('cloudhsm_pkcs11')) library.C_CloseAllSessions(slot);
    else {
      if (slot) library.C_Finalize();
      library.C_Initialize();
    }
    handles.clear();
    [slot] = library.C_GetSlotList(true);
    session = library.C_OpenSession(slot, p11.CKF_SERIAL_SESSION | p11.CKF_RW_SESSION);
    library.C_Login(session, p11.CKU_USER, pin);
  },
  clear: () => search({}).forEach((object) => library.C_DestroyObject(session, object)),
  logout: () => library.C_Logout(session),
  readOnly: () => (session = library.C_OpenSession(slot, p11.CKF_SERIAL_SESSION)),
  openMany({ count }) {
    for (let i = 0; i < count; i += 1) library.C_OpenSession(slot, p11.CKF_SERIAL_SESSION);
  },
  search({ template }) {
    const readLabel = (object) =>
      String(library.C_GetAttributeValue(session, object, [{ type: p11.CKA_LABEL }])[0].value);
    return search(template).map(readLabel).sort().join();
  },
  create: ({ template }) => keep(template, library.C_CreateObject(session, toTemplate(template))),
  generate: ({ mechanism, template }) =>
    keep(template, library.C_GenerateKey(session, toMechanism(mechanism), toTemplate(template))),
  generatePair({ mechanism, template, publicTemplate }) {
    const templates = [publicTemplate, template].map(toTemplate);
    const pair = library.C_GenerateKeyPair(session, toMechanism(mechanism), ...templates);
    keep(publicTemplate, pair.publicKey);
    keep(template, pair.privateKey);
  },
  encrypt(step) {
    const ciphertext = run('Encrypt', step, bytes(step.length));
    if (step.other) run('Decrypt', { ...step, key: step.other }, ciphertext);
  },
  sign(step) {
    const signature = run('Sign', step, bytes(step.length));
    if (!step.other) return;
    library.C_VerifyInit(session, toMechanism(step.mechanism), find(step.other));
    library.C_Verify(session, bytes(step.length), signature);
  },
  digest: (step) => run('Digest', step, bytes(step.length)),
  wrap({ mechanism: given, key, other, unwrapping, template }) {
    const mechanism = toMechanism(given);
    const wrapped = library.C_WrapKey(session, mechanism, find(key), find(other), bytes(4096));
    const attributes = toTemplate(template);
    keep(template, library.C_UnwrapKey(session, mechanism, find(unwrapping), wrapped, attributes));
  },
  derive({ mechanism, key, template }) {
    const attributes = toTemplate(template);
    keep(template, library.C_DeriveKey(session, toMechanism(mechanism), find(key), attributes));
  },
  read: ({ key, type }) => library.C_GetAttributeValue(session, find(key), [{ type }]),
  change: ({ key, template }) =>
    library.C_SetAttributeValue(session, find(key), toTemplate(template)),
  copy: ({ key }) => library.C_CopyObject(session, find(key), []),
  measure: ({ key }) => library.C_GetObjectSize(session, find(key)),
  destroy: ({ key }) => library.C_DestroyObject(session, find(key)),
  random: ({ length }) => library.C_GenerateRandom(session, bytes(length)),
  seed: ({ length }) => library.C_SeedRandom(session, bytes(length)),
};

process.on('message', (step) => {
  try {
    const found = STEPS[step.do](step);
    process.send(step.do === 'search' ? { found } : {});
  } catch (error) {
    process.send({ error: `${error.method ?? step.do}: ${error.message}` });
  }
});
