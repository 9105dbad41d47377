// The list of records: continues a search automatically, and opens records in place.

/** The number of matches after which a search waits for the user. */
const PAGE_ROWS = 50

/**
 * Continues a search until a page is full, everything is searched, or the user stops it.
 * @type {(progress: HTMLElement) => Promise<void>}
 */
async function continueSearch(progress) {
  const [table, missing] = ['records', 'missing'].map((id) => document.getElementById(id))
  let stopped = false
  const stop = create('button', { textContent: 'Stop', onclick: () => { stopped = true } })
  for (let more; !stopped && table.tBodies[0].rows.length < PAGE_ROWS && (more = progress.querySelector('#more'));) {
    more.replaceWith(stop)
    let page
    try {
      page = await load(more.href)
    } catch (error) {
      return stop.replaceWith(more, create('span', { className: 'error', role: 'alert', textContent: error.message }))
    }
    table.tBodies[0].append(...page.querySelectorAll('#records tbody tr'))
    table.hidden = table.tBodies[0].rows.length === 0
    missing.append(...[...page.getElementById('missing').children].filter((it) => !missing.textContent.includes(it.textContent)))
    progress.replaceChildren(...page.getElementById('progress').childNodes)
    if (missing.hasChildNodes()) progress.querySelector('#complete')?.remove()
    if (table.hidden) progress.querySelector('#complete')?.append(' No record matches.')
  }
}

/**
 * Shows or hides a record below its row.
 * @type {(link: HTMLAnchorElement) => Promise<void>}
 */
async function toggleRecord(link) {
  const row = link.closest('tr')
  const isOpen = link.getAttribute('aria-expanded') === 'true'
  link.setAttribute('aria-expanded', String(!isOpen))
  if (isOpen) return row.nextElementSibling.remove()
  row.after(create('tr', { className: 'expanded' }))
  const cell = row.nextElementSibling.appendChild(create('td', { colSpan: row.cells.length, textContent: 'Loading…' }))
  cell.replaceChildren(await load(link.href).then((page) => page.querySelector('article'), (error) => error.message))
}

document.querySelectorAll('#progress[data-search]').forEach(continueSearch)

document.addEventListener('click', (event) => {
  const link = event.target.closest('#records tr')?.querySelector('a.open')
  const isSelecting = event.target !== link && !getSelection().isCollapsed
  if (link && !isSelecting && !event.ctrlKey && !event.metaKey && !event.shiftKey) {
    event.preventDefault()
    toggleRecord(link)
  }
})
