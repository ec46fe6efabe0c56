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
  { name: 'keyspan/testing', source: 'src/testing/testing.ts' },
  { name: 'keyspan/testing/setup', source: 'src/testing/global-setup.ts' },
  { name: 'keyspan/vitest/config', source: 'src/testing/vitest/config.ts' },
  { name: 'keyspan', source: 'src/client/client.ts' },
];

const HEAD = `# JavaScript API

This page lists the package's exports, which work with both \`import\` and \`require\`. It omits the
[fixtures of \`keyspan/vitest\`](../guides/test-kits.md#test-with-vitest). For
examples, see [Test kits](../guides/test-kits.md) and
[the client library](../guides/client-library.md).

## Short forms of KMS's methods

The methods of \`client.kms\` take the same parameters as AWS's API. Some also have a short form:

- \`describeKey(id)\`, \`enableKey(id)\`, \`disableKey(id)\` and \`rotateKeyOnDemand(id)\`
- \`createAlias({ name, targetKeyId })\`, \`updateAlias({ name, targetKeyId })\` and
  \`deleteAlias(name)\`
- \`generateRandom(bytes)\`

\`createKey\` returns \`KeyMetadata\` as AWS does, and copies its fields to the top level of the
result.

If you pass a string for a binary parameter, Keyspan reads the string as base64.

## What a call promises

- A call uses its arguments as they were when you made it, so you can reuse a buffer at once.
  Credentials, signals and a stream's source stay live. You can transfer a result to a worker.
- \`timeoutMs\` and \`requestTimeoutMs\` include retries, reconnecting and a session's automatic
  login. For a stream, the limit applies to each of its requests.
- If a call times out during an outage, its \`cause\` is the last error of the ENIs or of your
  credential provider.
- If a subscription's listener throws, the exception reaches \`uncaughtException\`. The connection
  and the other listeners are not affected.
- If a credential provider has not answered after 5 s, the client calls it again at growing
  intervals, and takes the first answer. With \`connectTimeoutMs\`, \`connect\` instead fails if the
  provider takes 10 s longer than that.
- If the certificate from a client folder is refused, the client reads the folder again. It goes on
  if the folder has a new certificate for the same principal.

The client reports these problems as warnings of the process:

- \`KeyspanSubscriptionRefused\`: the client is refused, for example because its certificate was
  revoked. Its subscriptions get no events until it is accepted again.
- \`KeyspanIgnoredContext\`, once: an encryption context is not a plain object, and only its own
  fields are used. Examples are a \`Map\` or a promise, for a stream or with the JSON subprotocol.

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

\`encryptStream\` cannot always detect that part of its source has already been consumed. In the
following cases, it can encrypt incomplete data without reporting an error:

- Your code began to read the source before calling \`encryptStream\`. Open the data again.
- The stream had already ended. Node.js discards a child's unread output when the child exits, so do
  not await anything between \`spawn\` and your call of \`encryptStream\` or \`pipeline\`.
- Your server answered an upload before reading it. Keyspan notices this only if the source is the
  HTTP/1 request itself, and not with HTTP/2 or a step in between. Encrypt first, and then respond.
- An earlier step of the \`pipeline\` is a generator. It reads nothing until KMS has answered, and
  by then a child's output or an upload may be gone. Use a \`Transform\`, which starts reading at
  once.
- Each retry creates a new wrapper around the same stream, such as \`file.pipe(createGzip())\`.
  Reuse the first wrapper instead.
- A wrapper like \`Readable.from(generator)\` has closed your generator. Pass the generator itself.
- Other code also reads from the source, or from a stream that the source wraps. Give the data only
  one reader.
- Other code closes the source iterator before its end. To cancel, stop reading the output and leave
  the source open.
- An iterable returns the same iterator twice. Return a new iterator each time.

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
