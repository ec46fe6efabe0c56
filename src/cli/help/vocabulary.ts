// The words that people bring from other tools, and what Keyspan calls the same things.

const FOR_SOFTHSM = process.platform === 'linux' ? '--softhsm' : '--token LABEL:PIN';
const RUN_SOFTHSM = `run ${FOR_SOFTHSM} -- COMMAND`;

/** Verbs that mean the same. The first one that a group of commands has is suggested. */
export const SYNONYMS: readonly (readonly string[])[] = [
  'list ls ps find search tail',
  'show describe get inspect info view cat status read tail',
  'create add new make generate gen init initialize take issue save',
  'delete remove rm del destroy drop clear erase',
  'start begin',
  'stop end cancel',
  'restore rollback revert undo',
  'check verify test validate',
  'explain simulate why check test',
  'advance forward skip set',
  'change-password change-pin passwd password pin unlock reset-password set-pin reset-pin init-pin',
  'public-key pubkey public export get-public-key',
  'install setup',
  'uninstall remove rm delete',
].map((row) => row.split(' '));

/** Other names of groups, in the singular and without hyphens. */
export const NOUN_SYNONYMS: Readonly<Record<string, string>> = {
  slot: 'token',
  partition: 'token',
  kmskey: 'key',
  cmk: 'key',
  alias: 'key alias',
  customkeystore: 'key-store',
  node: 'hsm',
  cu: 'user',
  certificate: 'cert',
  time: 'clock',
  p11: 'pkcs11',
};

const AWS_SERVICES = ['kms', 'cloudhsmv2', 'iam', 'sts', 's3', 's3api', 'ec2', 'cloudtrail'];

/** Guesses that no rule can work out: the typed words, and the commands that do the job. */
export const PHRASES: readonly (readonly [typed: string, ...meant: string[]])[] = [
  ['init|initialize|serve|server|daemon|launch|start|cluster start', 'up'],
  ['setup|install', 'doctor --fix', 'up'],
  ['kill', 'down', 'hsm kill'],
  ['stop|cluster stop|shutdown|halt|quit|exit', 'down'],
  ['reload|reboot', 'restart'],
  ['reset|clean|destroy|purge', 'down --delete'],
  ['ps|info|health|stat', 'status'],
  ['exec|test|shell', 'run -- COMMAND'],
  ['ui|web|dashboard|open', 'console'],
  ['config|configure|settings', 'env', 'pkcs11 config', 'up --help'],
  ['login|whoami|creds|password|pin', 'credentials'],
  ['errors', 'audit tail --errors'],
  ['seed', 'up --seed FILE'],
  ['softhsm2|softhsm2-util|init-token', 'token create', RUN_SOFTHSM],
  ['softhsm run|softhsm start|softhsm enable', RUN_SOFTHSM],
  ['objects|list-objects|token objects', 'token show'],
  ['grant|grants|key grant|key grants', 'key show', 'call CreateGrant'],
  ['policy show|policy get|policy set|policy put', 'key policy'],
  ['key update|key edit|key set', 'key description', 'key tag', 'key policy'],
  ['key tags', 'key tag'],
  ['key restore|key undelete', 'key delete KEY --cancel'],
  ['aliases|list-aliases|key aliases|key alias list|key alias ls', 'key list'],
  ['restore', 'cluster create --from-backup ID', 'snapshot restore'],
  ['backup restore|cluster restore', 'cluster create --from-backup ID'],
  ['backup delete|backup rm|delete-backup', 'aws cloudhsmv2 delete-backup'],
  ['cluster init|cluster initialize|initialize-cluster', 'cluster create --initialize'],
  ['cluster activate', 'cloudhsm-cli cluster activate', 'cluster create --initialize'],
  ['cluster repair', 'cluster check --repair'],
  ['hsm restart', 'hsm stop', 'hsm start'],
  ['store create|store connect|store list|store show', 'key-store'],
  ['key-store update', 'key-store connect', 'aws kms update-custom-key-store'],
  ['machine add|machine join|join', 'invite', 'up --join FILE'],
  ['cloudhsm', 'aws cloudhsmv2', 'cloudhsm-cli'],
  ...AWS_SERVICES.map((service) => [service, `aws ${service}`] as const),
];
