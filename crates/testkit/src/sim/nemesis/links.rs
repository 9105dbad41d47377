//! Faults of networks: connections break, and messages between brokers are blocked or late.

use tokio::time::sleep;

use super::worker::Worker;
use crate::sim::fault::{Cut, Shape};
use crate::sim::heal;
use crate::sim::node::Node;
use crate::sim::promises::Rule;

impl Worker {
    pub(super) fn cut_connections(&mut self, node: &Node) {
        self.context.world.count("cuts of connections");
        node.cut_connections(self.rng.within(1..4));
    }

    /// Stops messages between brokers for a while. Their connections stay open.
    pub(super) async fn partition(&mut self, node: &Node, cut: Cut) {
        self.context.world.count("partitions of the network");
        let routes = self.routes(node, cut);
        self.context.fleet.links().cut(routes.clone());
        sleep(self.rng.millis(200..8_000)).await;
        self.context.fleet.links().repair(routes);
    }

    /// Breaks some links of a healthy cluster, and checks that it serves all partitions: at once, and after a time in which a
    /// broker would be fenced.
    pub(super) async fn partition_partly(&mut self) {
        let context = self.context.clone();
        if !heal::is_led(&context, None).await || !heal::is_whole(&context).await {
            return;
        }
        context.world.count("partial partitions");
        let mut brokers: Vec<i32> = context.fleet.nodes().iter().filter(|it| it.is_up()).map(|it| it.id()).collect();
        let first = self.rng.index(brokers.len());
        brokers.rotate_left(first);
        let (shape, is_mtu) = (*self.rng.pick(&Shape::ALL), self.rng.one_in(3));
        let routes = shape.broken_links(&brokers[..brokers.len().min(5)]);
        tracing::info!(?shape, ?brokers, is_mtu, "links fail");
        if is_mtu {
            context.fleet.links().lower_mtu(routes.clone())
        } else {
            context.fleet.links().cut(routes.clone())
        }
        for (pause, when) in [(self.rng.millis(0..1_000), "soon"), (self.rng.millis(0..12_000), "later")] {
            sleep(pause).await;
            if !heal::is_led(&context, None).await {
                context.world.report(
                    Rule::Unavailable,
                    format!("{when} after links have failed ({shape:?}), not all partitions are served"),
                );
            }
        }
        context.fleet.links().repair(routes);
    }

    pub(super) async fn slow_links(&mut self, node: &Node) {
        self.context.world.count("slow links");
        let routes = self.routes(node, Cut::Full);
        self.context.fleet.links().slow_down(routes.clone(), self.rng.millis(5..200));
        sleep(self.rng.millis(500..8_000)).await;
        self.context.fleet.links().repair(routes);
    }

    pub(super) async fn break_links(&mut self, node: &Node) {
        self.context.world.count("broken links");
        for _ in 0..self.rng.within(1..10) {
            self.context.fleet.links().break_connections(node.id(), &mut self.rng, 2);
            sleep(self.rng.millis(0..1_000)).await;
        }
    }

    /// Returns the links that a network partition of `node` cuts, each as sender and receiver.
    pub(super) fn routes(&mut self, node: &Node, cut: Cut) -> Vec<(i32, i32)> {
        let me = node.id();
        let others: Vec<i32> = self.context.fleet.nodes().iter().map(|node| node.id()).filter(|id| *id != me).collect();
        let out = others.iter().map(|other| (me, *other));
        let back = others.iter().map(|other| (*other, me));
        match cut {
            Cut::Full => out.chain(back).collect(),
            Cut::Outbound => out.collect(),
            Cut::Inbound => back.collect(),
            Cut::Pair => {
                let other = *self.rng.pick(&others);
                vec![(me, other), (other, me)]
            }
        }
    }
}
