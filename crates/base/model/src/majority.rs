//! Counts the majority of a group.

/// Returns true if a condition holds for more than half of the members.
pub fn has_majority<T>(members: impl IntoIterator<Item = T>, counts: impl Fn(T) -> bool) -> bool {
    members.into_iter().map(|member| if counts(member) { 1 } else { -1 }).sum::<isize>() > 0
}
