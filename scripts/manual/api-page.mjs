// Usage: api-page.mjs FILE, after a build. scripts/generate-pages runs it.
// Writes the page of the JavaScript API from the types and doc comments of the package's exports.
// It uses the compiler's own API, because TypeDoc does not support TypeScript 7.
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { API, SymbolFlags } from 'typescript/sync';
import { formatPage } from './api-page/markdown.mjs';
import { ExportReader } from './api-page/read-exports.mjs';

const locate = (path) => fileURLToPath(new URL(`../../${path}`, import.meta.url));

const MODULES = [
  { name: 'keyspan', source: 'src/client/client.ts' },
  { name: 'keyspan/testing', source: 'src/testing/testing.ts' },
  { name: 'keyspan/testing/setup', source: 'src/testing/global-setup.ts' },
  { name: 'keyspan/vitest/config', source: 'src/testing/vitest/config.ts' },
];

const HEAD = `# JavaScript API

The module \`keyspan\` is a client for KMS and for the users and keys on the HSMs. It keeps one
WebSocket to the cluster, fails over when an HSM dies, and encrypts files and streams. The modules
after it start and control installations in tests. All work with both \`import\` and \`require\`.
For examples, see [the client library](../guides/client-library.md) and
[Test kits](../guides/test-kits.md), which also has the
[fixtures of \`keyspan/vitest\`](../guides/test-kits.md#test-with-vitest).

## Short forms of KMS's methods

The methods of \`client.kms\` take the same parameters as AWS's API. Some also have a short form:

- \`describeKey(id)\`, \`enableKey(id)\`, \`disableKey(id)\` and \`rotateKeyOnDemand(id)\`
- \`createAlias({ name, targetKeyId })\`, \`updateAlias({ name, targetKeyId })\` and
  \`deleteAlias(name)\`
- \`generateRandom(bytes)\`

\`createKey\` returns \`KeyMetadata\` as AWS does, and copies its fields to the top level of the
result.

## What a call promises

- A function refuses what it cannot honour, with \`KeyspanUsage\`: an unknown option, an unknown
  field of a KMS request, text for a binary parameter, or a value that cannot be sent, such as a
  promise. Only \`client.call\` takes AWS's JSON, with base64.
- A request or its options may be an instance of a class, at any depth. Its inherited properties
  and its getters count as fields, and each is read once.
- An encryption context is a plain object or a \`Map\`, and its values are strings.
- A change takes effect at most once. If its answer was lost, and the first attempt may have caused
  the repetition's refusal, the call fails with \`KeyspanOutcomeUnknown\`. That can happen with
  HSM users, their keys and key stores. The error's \`cause\` is the refusal.
- A call uses its arguments as they were when you made it, so you can reuse a buffer at once.
  Credentials, signals and streams stay live. You can transfer a result to a worker.
- \`timeoutMs\` and \`requestTimeoutMs\` include retries, reconnecting and a session's automatic
  login. For a stream, the limit applies to each of its requests.
- If a call times out during an outage, its \`cause\` is the last error of the ENIs or of your
  credential provider.
- If a subscription's listener throws, the exception reaches \`uncaughtException\`. The connection
  and the other listeners are not affected.
- If a credential provider has not answered after 5 s, the client calls it again at growing
  intervals, and takes the first answer.
- If the certificate from a client folder is refused, the client reads the folder again. It goes on
  if the folder has a new certificate for the same principal.

If the client is refused, for example because its certificate was revoked, its subscriptions get no
events until it is accepted again. The process emits the warning \`KeyspanSubscriptionRefused\`.

## Passing a response on

A method of \`client.kms\` accepts a whole response if it uses a part of it, as in
\`decrypt(dataKey)\`, \`revokeGrant(grant)\` or \`verify({ ...signed, Message })\`. That includes a
key's metadata, an entry of a list, and a response of AWS's SDK. The method drops the fields that it
does not take, but refuses one that it knows under another name, and says which.

## When readiness changes

| event | \`client.readiness\` |
|---|---|
| the last HSM is killed, or the daemon exits | \`unreachable\`, when the connection closes |
| the daemon or the network hangs | \`unreachable\`, after \`silenceMs\` |
| no HSM is active, but one is starting, as after a crash | ready: its ENI makes calls wait |
| the credentials are revoked, or expire | \`refused\`, at the next call or within 15 s |
| the daemon's disk [refuses to undo a change](deployment.md#disk-errors) | \`disk-error\` |
| a policy denies an action, a key is disabled, or its key store is down | ready |

## How awsConfig differs from HTTP

With [\`awsConfig\`](../guides/client-library.md#use-awss-sdk), AWS's SDK can speak AWS JSON or
Smithy RPC v2 CBOR. It returns the same results and errors as over HTTP, with these exceptions:

- A command that exceeds its \`requestTimeout\` fails with \`KeyspanDeadlineExceeded\`. Over HTTP,
  the SDK only logs a warning, unless you set \`throwOnRequestTimeout\`.
- A lone surrogate in a string, such as a value of an encryption context, is accepted and becomes
  U+FFFD. In JSON over HTTP, the command fails with \`SerializationException\`. With \`awsConfig\`,
  it fails only if both the SDK and the client's \`subprotocol\` use JSON.

## Bun and Deno

The module \`keyspan\` is tested under Bun 1.5 and Deno 2.8. It cannot connect under Bun 1.3.11,
whose built-in \`ws\` lacks the event \`upgrade\`. The other modules and the commands are tested
only under Node.js.

## How a stream can lose data

\`encryptStream\` cannot see behind its source. If other code reads from your generator, or a new
source wraps a stream or generator that was read before, the file is valid but lacks that data.
The same happens if a stream ends early without an error, as an HTTP/2 download can.

<!-- generated from the types and doc comments by scripts/generate-pages -->
`;

/** Leaves out the functions and constants that `export type *` names, but nobody can import. */
async function findExports({ program, checker }, { name, source }) {
  const values = await import(name);
  const module = checker.getSymbolAtLocation(program.getSourceFile(locate(source)));
  const exported = checker.getExportsOfModule(module).map((symbol) => ({
    name: symbol.name,
    symbol: symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol,
  }));
  return exported.filter((each) => each.symbol.flags & SymbolFlags.Type || each.name in values);
}

const api = new API({ cwd: locate('') });
try {
  const openProjects = [locate('scripts/build/tsconfig.library.json')];
  const [project] = api.createSnapshot({ openProjects }).getProjects();
  const found = await Promise.all(MODULES.map((module) => findExports(project, module)));
  const reader = new ExportReader(project.checker, found.flat());
  const modules = MODULES.map(({ name }, at) => ({
    name,
    entries: found[at].map((exported) => reader.read(exported)),
  }));
  writeFileSync(process.argv[2], formatPage(HEAD, modules));
} finally {
  api.close();
}
