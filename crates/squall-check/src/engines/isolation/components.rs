//! Strongly connected components (Tarjan 1972), without recursion.

use crate::base::intern::{NO_ID, to_u32};

/// Returns the component number of every vertex. A component has a higher number than any component
/// reachable from it.
///
/// `next` returns the next successor of a vertex; its second argument is a cursor that starts at 0.
pub(super) fn strongly_connected_components(
    vertices_count: usize,
    mut next: impl FnMut(u32, &mut u32) -> Option<u32>,
) -> Vec<u32> {
    let mut component = vec![NO_ID; vertices_count];
    let mut index = vec![NO_ID; vertices_count];
    let mut low = vec![NO_ID; vertices_count];
    let mut met_count = 0;
    let mut components_count = 0;
    let mut open: Vec<u32> = Vec::new();
    let mut path: Vec<(u32, u32)> = Vec::new();
    for root in 0..to_u32(vertices_count) {
        if index[root as usize] != NO_ID {
            continue;
        }
        path.push((root, 0));
        while let Some((vertex, cursor)) = path.last_mut() {
            let at = *vertex as usize;
            if index[at] == NO_ID {
                index[at] = met_count;
                low[at] = met_count;
                met_count += 1;
                open.push(*vertex);
            }
            if let Some(successor) = next(*vertex, cursor) {
                let to = successor as usize;
                if index[to] == NO_ID {
                    path.push((successor, 0));
                } else if component[to] == NO_ID {
                    low[at] = low[at].min(index[to]);
                }
                continue;
            }
            path.pop();
            if let Some((parent, _)) = path.last() {
                low[*parent as usize] = low[*parent as usize].min(low[at]);
            }
            if low[at] == index[at] {
                while let Some(member) = open.pop() {
                    component[member as usize] = components_count;
                    if member as usize == at {
                        break;
                    }
                }
                components_count += 1;
            }
        }
    }
    component
}

#[cfg(test)]
mod tests {
    use super::strongly_connected_components;

    #[test]
    fn two_circles_and_a_bridge() {
        let arcs: [&[u32]; 6] = [&[1], &[2, 3], &[0], &[4], &[3, 5], &[]];
        let component = strongly_connected_components(6, |vertex, cursor| {
            let next = arcs[vertex as usize].get(*cursor as usize).copied();
            *cursor += 1;
            next
        });
        assert_eq!(component, [2, 2, 2, 1, 1, 0]);
    }
}
