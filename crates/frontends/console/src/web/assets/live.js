// Keeps the live part of a page up to date, and says so when it can't.

/** The time without a response after which the page is marked as out of date. */
const STALE_AFTER_MS = 8000

/**
 * Returns true while an update would disturb the user.
 * @type {(part: HTMLElement) => boolean}
 */
function isInUse(part) {
  const selection = getSelection()
  return part.querySelector('details[open], tr.expanded, button:focus-visible, [aria-busy]') !== null
    || (!selection.isCollapsed && part.contains(selection.anchorNode))
}

/** @type {(part: HTMLElement) => Promise<void>} */
async function keepUpToDate(part) {
  const banner = create('div', { id: 'stale', className: 'problem wrong', role: 'alert', hidden: true })
  const paused = create('div', { id: 'paused', role: 'status', textContent: 'Updates are paused', hidden: true })
  document.querySelector('main').prepend(banner, paused)
  let updated = new Date()
  const markStale = (reason) => {
    banner.textContent = `${reason} This page shows the state at ${formatTime(updated)}.`
    banner.hidden = false
    part.classList.add('stale')
    for (const status of part.querySelectorAll('.status')) {
      Object.assign(status, { className: 'status', textContent: 'The current state is unknown' })
    }
  }
  while (part.isConnected) {
    await new Promise((resume) => {
      setTimeout(resume, Number(part.dataset.live) * 1000)
      document.onvisibilitychange = resume
    })
    if (document.hidden) continue
    const slow = setTimeout(markStale, STALE_AFTER_MS, 'The server does not respond.')
    try {
      const current = (await load(location.href)).getElementById(part.id)
      if (!current) throw new Error('This view is no longer available. Reload the page.')
      const status = (element) => element.querySelector('.status')?.textContent
      paused.hidden = !isInUse(part) || status(current) !== status(part)
      if (paused.hidden) {
        replaceContent(part, current)
        updated = new Date()
      }
      banner.hidden = true
      part.classList.remove('stale')
    } catch (error) {
      markStale(error.message)
    }
    clearTimeout(slow)
  }
}

/**
 * Updates a part. A focused link keeps the focus.
 * @type {(part: HTMLElement, current: HTMLElement) => void}
 */
function replaceContent(part, current) {
  part.dataset.live = current.dataset.live
  if (current.innerHTML === part.innerHTML) return
  const focused = part.querySelector('a:focus')?.href
  part.replaceChildren(...current.childNodes)
  Array.from(part.querySelectorAll('a')).find((link) => link.href === focused)?.focus({ preventScroll: true })
}

document.querySelectorAll('[data-live]').forEach(keepUpToDate)
