/** Where the lab runs. A cluster's user has kubectl, but may never have installed the `faultlab` command. */

let onCluster = false;

/** Records the `world` of the `Lab` document. The manual's site has no lab, and never calls this. */
export function setWorld(world: string): void {
  onCluster = !["", "embedded", "simulation"].includes(world);
}

export const isOnCluster = (): boolean => onCluster;

/** Returns the kubectl command that runs a scenario of the library from a checkout, even if it has run before. */
export const formatKubectlRun = (scenario: string): string => `kubectl replace --force -n faultlab -f chaos/scenarios/${scenario}.yaml`;
