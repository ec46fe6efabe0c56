// What the wheel and the POMs say about the project.
const repository = process.env.GITHUB_REPOSITORY;

/** GitHub sets the variable in the release workflow. Without it, the kits name no address. */
export const REPOSITORY = repository
  ? { owner: repository.split('/')[0], url: `https://github.com/${repository}` }
  : undefined;

/** The names of Keyspan and of the components that it bundles, by the SPDX name of a licence. */
export function groupByLicence(components) {
  const groups = new Map([['Apache-2.0', new Set(['Keyspan'])]]);
  for (const { name, license } of components) {
    groups.set(license, new Set(groups.get(license)).add(name));
  }
  return [...groups].map(([license, names]) => ({ license, names: [...names].join(', ') }));
}
