import { Option } from 'commander';
import { isRegion } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import type { Command } from '../command.js';
import { clusterOption } from '../shared-options.js';
import { checked, integer } from '../../terminal/option-values.js';
import { withAdmin, withPasswordFile } from '../users/password-options.js';

const loadVerbs = () => import('./key-store-verbs.js');

const HSM_KEYS = `
Each KMS key is backed by an HSM key whose label is the KMS key's ARN. To see
those keys, take the user kmsuser over from KMS, and then give it back:
  keyspan key-store disconnect STORE
  keyspan user change-password kmsuser --cluster CLUSTER
  CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN=kmsuser:PASSWORD \\
    keyspan cloudhsm-cli key list --cluster-id CLUSTER
  keyspan key-store connect STORE --reset-password`;

export function define(program: Command): void {
  const group = program.add('key-store', 'custom key stores, on a cluster or behind an XKS proxy');
  group.addHelpText('after', HSM_KEYS);
  const addVerb = (verb: string, description: string): Command =>
    group
      .add(verb, description)
      .argument('<store>', "the key store's name or id; all accounts and regions are searched");
  group
    .add('list', 'list the key stores of all accounts and regions')
    .handleLazily(async () => (await loadVerbs()).listKeyStores);
  addVerb('show', 'show a key store and its keys, with repair steps for any problem').handleLazily(
    async () => (await loadVerbs()).showKeyStore,
  );
  addVerb(
    'trace',
    "print KMS's latest requests to an external key store's proxy, and follow new ones",
  )
    .option('--errors', 'only the requests that failed')
    .option(
      '-n, --lines <n>',
      'how many past requests to show',
      integer(0, LIMITS.key_store_traced_max),
      10,
    )
    .option('--no-follow', 'exit after printing the past requests')
    .handleLazily(async () => (await import('./trace.js')).traceKeyStore);
  defineCreate(group.add('create', 'create a key store and connect it'));
  defineConnect(
    addVerb(
      'connect',
      'connect a key store; a key store in the state FAILED is disconnected first',
    ),
  );
  addVerb('disconnect', 'disconnect a key store, which makes its keys unavailable').handleLazily(
    async () => (await loadVerbs()).disconnectKeyStore,
  );
  addVerb('delete', 'delete a key store that is disconnected and has no keys').handleLazily(
    async () => (await loadVerbs()).deleteKeyStore,
  );
}

function defineCreate(command: Command): void {
  command
    .argument('<name>', "the key store's name, which must be unique in its account and region")
    .addOption(
      clusterOption(
        'the cluster that backs the key store; by default an unused cluster, or else a new one',
      ),
    );
  withPasswordFile(
    command,
    "read kmsuser's password from this file's first line; by default Keyspan generates one",
  );
  withAdmin(command)
    .addOption(
      new Option(
        '--xks <url>',
        'create an external key store that uses the XKS proxy at this URL',
      ).conflicts(['cluster', 'passwordFile', 'admin', 'adminPasswordFile']),
    )
    .option(
      '--credential <file>',
      "with --xks, the proxy's credential, in the JSON format that the AWS console accepts",
    )
    .option(
      '--ca <file>',
      "with --xks, the CA that issued the proxy's certificate; only this key store will trust it",
    )
    .option(
      '--region <region>',
      "the key store's region; by default an unused cluster's region, " +
        "or the installation's if there is no such cluster",
      checked(isRegion, 'a region'),
    )
    .option('--no-connect', 'leave it disconnected')
    .handleLazily(async () => (await import('./key-store-creation.js')).createKeyStore);
}

function defineConnect(command: Command): void {
  command
    .option('--ca <file>', "before connecting, set the CA of an external key store's proxy")
    .option(
      '--reset-password',
      "before connecting, reset kmsuser's password as the admin and give the new one to KMS",
    )
    .addOption(
      clusterOption(
        'before connecting, move the key store to this cluster, which you restored from a backup',
      ),
    );
  withPasswordFile(
    command,
    "read kmsuser's password from this file, and give it to KMS; disconnects the key store first",
  );
  withAdmin(command).handleLazily(async () => (await loadVerbs()).connectKeyStore);
}
