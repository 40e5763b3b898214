/// The ports and links that a message between two ranks uses, with their rates. It is for networks in which ports
/// have their own rates, or in which each group of ranks (a site) shares one link to the other groups.
package struct Route {
    let latencySeconds: Double
    /// Seconds per megabyte at the send port, at the receive port, and on the link of a site. The last is zero if the
    /// message uses no such link.
    let send, receive, site: Double
    /// The group that the message leaves, and the group that it enters. Each is nil if the message uses no site link
    /// there.
    let exit, entry: Int?

    /// Seconds per megabyte of the slowest part, which decides when the message arrives.
    var slowest: Double { max(send, receive, site) }

    /// The interval in which a message occupies a port or a link, relative to the message's start.
    package struct Hold {
        /// Seconds until the hold begins.
        package let lead: Double
        /// Seconds of latency for which the port is held before the transfer.
        package let latency: Double
        package let transfer: Double

        package var seconds: Double { latency + transfer }
    }

    /// The intervals in which a message occupies its two ports.
    ///
    /// Each port is held for its own transfer time. With `.occupied`, the slower port is also held for the latency,
    /// while the faster port can serve other messages. If the ports are equally fast, both are held for the latency.
    package func holds(megabytes: Double, _ ports: PortSemantics) -> (send: Hold, receive: Hold) {
        let receiveDelay = ports == .pipelined ? latencySeconds : 0
        let heldLatency = ports == .pipelined ? 0 : latencySeconds
        return (
            Hold(lead: 0, latency: send >= receive ? heldLatency : 0, transfer: megabytes * send),
            Hold(lead: receiveDelay, latency: receive >= send ? heldLatency : 0, transfer: megabytes * receive)
        )
    }
}
