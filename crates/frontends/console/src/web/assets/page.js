// Loads pages and prepares them for display. The console's scripts are served as one file, which starts with this one.
// Every page also works without them.
'use strict'

/** @type {(tag: string, properties?: object) => HTMLElement} */
const create = (tag, properties = {}) => Object.assign(document.createElement(tag), properties)

/**
 * Returns the browser's UTC offset at a time, such as +01:00.
 * @type {(date: Date) => string}
 */
function zoneAt(date) {
  const minutes = -Math.round(date.getTimezoneOffset())
  if (minutes === 0) return 'UTC'
  return (minutes > 0 ? '+' : '-') + new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16)
}

/**
 * Formats a time in the browser's zone. All time fields accept this format.
 * @type {(date: Date) => string}
 */
function formatTime(date) {
  const local = new Date(date.getTime() - Math.round(date.getTimezoneOffset()) * 60_000)
  return local.toISOString().replace('T', ' ').replace('Z', ` ${zoneAt(date)}`)
}

/** @type {(page: Document) => void} */
function prepare(page) {
  for (const time of page.querySelectorAll('time[datetime]')) {
    const date = new Date(time.dateTime)
    if (!isNaN(date.getTime())) time.textContent = formatTime(date)
  }
  for (const zone of page.querySelectorAll('.zone')) zone.textContent = Intl.DateTimeFormat().resolvedOptions().timeZone
  for (const button of page.querySelectorAll('button.copy')) button.hidden = false
  // On a narrow screen, each row of a wide table becomes a card, whose cells show their column's name.
  for (const table of page.querySelectorAll('table')) {
    const labels = [...table.querySelectorAll('thead th')].map((heading) => heading.textContent)
    table.classList.toggle('cards', labels.length > 3 || table.matches('.prose'))
    table.classList.toggle('many-columns', labels.length > 6)
    for (const cell of table.querySelectorAll('td')) cell.dataset.label = labels[cell.cellIndex] ?? ''
  }
}

/**
 * Requests a page. `failure` is the message if the status is an error.
 * @type {(url: string, options?: RequestInit) => Promise<{response: Response, page: Document, failure?: string}>}
 */
async function request(url, options = {}) {
  const response = await fetch(url, { headers: { accept: 'text/html' }, ...options })
  const page = new DOMParser().parseFromString(await response.text(), 'text/html')
  prepare(page)
  // Links are relative, and parts of this page may be shown at another URL.
  if (new URL(response.url).pathname !== location.pathname) {
    for (const link of page.querySelectorAll('a[href]')) link.href = new URL(link.getAttribute('href'), response.url)
  }
  if (page.querySelector('input[name=then]')) return { response, page, failure: 'Your session has ended. Copy any input, and reload the page to log in.' }
  if (response.ok) return { response, page }
  return { response, page, failure: page.getElementById('failure')?.textContent ?? `The server responds with status ${response.status}.` }
}

/**
 * Returns a page, or throws an error with a message for the user.
 * @type {(url: string) => Promise<Document>}
 */
async function load(url) {
  const unreachable = () => ({ failure: 'The server does not respond.' })
  const { page, failure } = await request(url, { signal: AbortSignal.timeout(60_000) }).catch(unreachable)
  if (failure) throw new Error(failure)
  return page
}

/** @type {(button: HTMLElement) => void} */
function copy(button) {
  const text = button.dataset.text ? JSON.parse(button.dataset.text) : button.nextElementSibling.textContent
  const report = (succeeded) => {
    button.textContent = succeeded ? 'Copied' : 'Copying failed'
    setTimeout(() => { button.textContent = 'Copy' }, 1500)
  }
  if (navigator.clipboard) return void navigator.clipboard.writeText(text).then(() => report(true), () => report(false))
  // Browsers offer navigator.clipboard only over HTTPS and on localhost.
  document.oncopy = (event) => {
    event.clipboardData.setData('text/plain', text)
    event.preventDefault()
  }
  report(document.execCommand('copy'))
  document.oncopy = null
}

prepare(document)

document.addEventListener('click', (event) => {
  if (event.target.matches('button.copy')) copy(event.target)
})
document.addEventListener('keydown', (event) => {
  const search = document.querySelector('main input[type=search]')
  if (search && event.key === '/' && !event.target.matches('input, select, textarea')) {
    event.preventDefault()
    search.focus()
  }
})
