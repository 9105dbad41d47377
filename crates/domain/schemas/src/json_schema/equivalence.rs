//! Finds the subschemas of two graphs that are identical except for annotations and the layout of their references.
//!
//! This is the minimization of an automaton, with Hopcroft's algorithm. It handles recursive schemas, needs no stack,
//! and takes O(n log n) steps.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::Graph;

/// Returns the equivalence class of each node: those of the first graph, followed by those of the second.
pub(super) fn classes(graphs: [&Graph; 2]) -> Vec<usize> {
    // Start with one class for all nodes that have the same keywords and operands.
    let (mut classes, mut labels) = (Vec::new(), BTreeMap::new());
    let mut members: Vec<BTreeSet<usize>> = Vec::new();
    let mut parents = vec![Vec::new(); graphs[0].nodes.len() + graphs[1].nodes.len()];
    for graph in graphs {
        let offset = classes.len();
        for node in &graph.nodes {
            let label: Vec<_> = node.keywords.iter().map(|it| (it.name, &it.operand, it.children.len())).collect();
            let class = *labels.entry(label).or_insert_with(|| {
                members.push(BTreeSet::new());
                members.len() - 1
            });
            for (position, child) in node.keywords.iter().flat_map(|it| &it.children).enumerate() {
                parents[offset + graph.target(*child)].push((classes.len(), position));
            }
            members[class].insert(classes.len());
            classes.push(class);
        }
    }
    // Split each class whose members differ in which of their children belong to the class `splitter`.
    let mut pending: Vec<usize> = (0..members.len()).collect();
    while let Some(splitter) = pending.pop() {
        let mut edges: Vec<(usize, usize)> = members[splitter].iter().flat_map(|it| &parents[*it]).copied().collect();
        edges.sort_unstable();
        let mut groups: BTreeMap<(usize, Vec<usize>), BTreeSet<usize>> = BTreeMap::new();
        for edges in edges.chunk_by(|one, other| one.0 == other.0) {
            let (parent, positions) = (edges[0].0, edges.iter().map(|(_, position)| *position).collect());
            groups.entry((classes[parent], positions)).or_default().insert(parent);
        }
        for ((class, _), mut group) in groups {
            if group.len() == members[class].len() {
                continue;
            }
            for node in &group {
                members[class].remove(node);
            }
            // Only the smaller half gets a new class and is visited again, so a node moves at most log n times.
            if group.len() > members[class].len() {
                std::mem::swap(&mut group, &mut members[class]);
            }
            group.iter().for_each(|node| classes[*node] = members.len());
            pending.push(members.len());
            members.push(group);
        }
    }
    classes
}
