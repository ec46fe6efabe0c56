/** Follows any advice to do without `--no-cluster`. */
export const DROPPING_NO_CLUSTER =
  'If you gave that option to `up`, a restart keeps it. Run `keyspan down`, and then ' +
  '`keyspan up` with only your other options. `down` deletes an installation that is ephemeral.';
