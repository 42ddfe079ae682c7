/** Imitates the rules of ufw-docker: private networks go on to Docker's rules, and other hosts cannot connect. */

const privateNetworks = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16'];

/** The chain that drops the packets of other hosts. */
export const denyChain = 'public-deny';

/** The input for `iptables-restore --noflush`. Like each reload of ufw, it replaces all rules of DOCKER-USER. */
export const ufwDockerRules = [
  '*filter',
  ...['DOCKER-USER', 'ufw-user-forward', denyChain].map((chain) => `:${chain} - [0:0]`),
  '-A DOCKER-USER -j ufw-user-forward',
  '-A DOCKER-USER -m conntrack --ctstate RELATED,ESTABLISHED -j RETURN',
  ...privateNetworks.map((network) => `-A DOCKER-USER -s ${network} -j RETURN`),
  ...privateNetworks.map((network) => `-A DOCKER-USER -d ${network} -m conntrack --ctstate NEW -j ${denyChain}`),
  '-A DOCKER-USER -j RETURN',
  `-A ${denyChain} -j DROP`,
  'COMMIT',
].join('\n');
