/** The day on which a major version of Node.js stops getting security fixes. */
function findEndOfLife(major) {
  // from version 26 on, there is one version each year
  if (major >= 26) return `${2003 + major}-04-30`;
  // before that, there were two, and the odd ones lasted for eight months
  return major % 2 === 0 ? `${2016 + major / 2}-04-30` : `${2013 + (major + 1) / 2}-06-01`;
}

/** @returns a warning if this version of Node.js has reached its end of life */
export function checkNodeSupport(version = process.versions.node, now = new Date()) {
  const end = findEndOfLife(Number.parseInt(version, 10));
  if (now < new Date(end)) return undefined;
  return (
    `The archive contains Node.js ${version}, which reached its end of life on ${end}. ` +
    'Pack a release with a supported version: https://nodejs.org/en/download'
  );
}
