// Which service the pages are about. The address names it as ?service=NAME, before the #, so that links between pages keep it.

/** The name of the chosen service, or '' for the first one. */
export const chosenService = () => new URLSearchParams(location.search).get('service') ?? ''

/**
 * The address of a page of a service.
 * @param {string} name
 * @param {string} [page]  such as #/nodes
 */
export const serviceAddress = (name, page = '#/') => `?${new URLSearchParams({ service: name })}${page}`

/**
 * The URL of a service's API. A server in front of this one may have added a prefix to the path.
 * @param {string} name  '' for the first service
 */
export const apiOf = name => new URL(name ? `../services/${encodeURIComponent(name)}/v1/` : '../v1/', document.baseURI)

/** The names of all services, if the cluster has several. @param {import('./live.js').Live} live */
export const severalServices = live => live.overview?.cluster.services ?? []

/** Whether the service has no keys. @param {import('./live.js').Live} live */
export function isStateless({ overview }) {
  const settings = overview?.cluster.settings
  return settings?.cache === true && !settings.keys?.length
}

/** The beginning of a command that accepts --service, except as a part of a server's configuration. */
const commands = /(?<![\w./-])stead (?!(?:control|proxy|node|sidecar|dev|setup|pki|help|version)\b)(?=[a-z])/g

/**
 * Names a service in the commands of a text. Without that, a command would change the first service.
 * @param {string} text
 * @param {string} [name]
 */
export function forService(text, name = chosenService()) {
  const isName = /^\w[\w.-]*$/.test(name) // anyone can send a link, and people paste commands into a shell
  return isName && !text.includes(' --service ') ? text.replace(commands, `stead --service ${name} `) : text
}
