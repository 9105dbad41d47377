// Submits forms in the background, so that an error appears beside its field and the input stays.

/**
 * Adds the browser's zone to a typed time that has none. Its URL then means the same time to everyone.
 * @type {(input: HTMLInputElement) => void}
 */
function addZone(input) {
  const parts = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d)(:\d\d(?::\d\d(?:[.,]\d+)?)?)?)?$/i.exec(input.value.trim())
  if (!parts) return
  const time = `${parts[2] ?? '00'}${parts[3] ?? ':00'}`.replace(',', '.')
  const date = new Date(`${parts[1]}T${time}`)
  // An invalid date, such as February 30, is left for the server to reject.
  if (date.getDate() === Number(parts[1].slice(8))) input.value = formatTime(date)
}

/** @type {(form: HTMLFormElement, message: string, fieldName?: string) => void} */
function showError(form, message, fieldName) {
  const error = create('span', { id: 'form-error', className: 'error', role: 'alert', textContent: message })
  const field = form.querySelector(`[name="${fieldName}"]:not([type=hidden])`)
  const live = form.closest('[data-live]')
  if (live) live.before(error) // the next update would remove it from the form
  else (field?.closest('label') ?? form).append(error)
  field?.setAttribute('aria-invalid', 'true')
  field?.focus()
  error.scrollIntoView({ block: 'nearest' })
}

/** @type {(form: HTMLFormElement, button: HTMLElement | null) => Promise<void>} */
async function submit(form, button) {
  // A second click must not send a record twice.
  if (form.hasAttribute('aria-busy')) return
  form.setAttribute('aria-busy', 'true')
  document.getElementById('form-error')?.remove()
  document.querySelector('[aria-invalid]')?.removeAttribute('aria-invalid')
  try {
    const body = new URLSearchParams(new FormData(form))
    const sent = String(body)
    if (button?.name) body.append(button.name, button.value)
    const { response, page, failure } = await request(form.action, { method: 'POST', body })
    const isLoggedOut = response.ok && failure
    if (response.redirected && !isLoggedOut) return location.assign(response.url)
    // A preview of the earlier text would be wrong, and would undo the edit.
    if (page.getElementById('preview') && sent !== String(new URLSearchParams(new FormData(form)))) return form.removeAttribute('aria-busy')
    if (!failure) {
      document.querySelector('main').replaceWith(page.querySelector('main'))
      return scrollTo(0, 0)
    }
    showError(form, (response.status === 403 ? 'Not allowed. ' : '') + failure, page.getElementById('failure')?.dataset.field)
  } catch {
    showError(form, 'The server does not respond. Check whether the change was made before you repeat it.')
  }
  form.removeAttribute('aria-busy')
}

/**
 * Offers the sample for the chosen format, if this field chooses one.
 * @type {(field: HTMLSelectElement) => Promise<void>}
 */
async function updateSample(field) {
  const offer = document.getElementById(`${field.name}-sample`)
  if (!offer) return
  offer.hidden = true
  const format = field.value
  const answer = await request(`?sample=${encodeURIComponent(format)}`).catch(() => undefined)
  const sample = answer?.page.getElementById('sample')
  if (!sample || field.value !== format) return
  offer.querySelector('pre').textContent = sample.textContent
  offer.hidden = false
}

document.addEventListener('submit', (event) => {
  const form = event.target
  form.querySelectorAll('[data-time]').forEach(addZone)
  if (form.method === 'post' && !('native' in form.dataset)) {
    event.preventDefault()
    submit(form, event.submitter)
  }
})
document.addEventListener('input', ({ target }) => {
  // A preview no longer matches its form after an edit.
  document.getElementById('preview')?.remove()
  // A tombstone would discard the value that the user is typing.
  const tombstone = target.form?.elements.tombstone
  if (tombstone && target.name === 'value') tombstone.checked = false
})
document.addEventListener('change', ({ target }) => updateSample(target))
document.addEventListener('click', (event) => {
  // A sample goes into its field if that is empty, or has another sample. Otherwise it only unfolds.
  const summary = event.target.closest('.sample summary')
  const field = summary?.closest('form').elements[summary.dataset.field]
  const sample = summary?.nextElementSibling.textContent
  if (!field || field.value === sample || !['', field.dataset.sample].includes(field.value)) return
  event.preventDefault()
  field.value = field.dataset.sample = sample
  field.focus()
})
// A page that the browser shows again after "Back" can be used again.
addEventListener('pageshow', () => {
  document.querySelector('form[aria-busy]')?.removeAttribute('aria-busy')
  // The browser restores a chosen format, but not its sample.
  for (const field of document.querySelectorAll('select')) if (field.selectedIndex > 0) updateSample(field)
})
