internal import Compression

extension CompressedAverage {
    /// Adds this rank's own compressed vector from the last average, Q(v_n), to `vector`.
    ///
    /// - Precondition: every rank has sent its message to all, as `natural` does with sparse codecs.
    package func addOwnMessage(to vector: FloatVector) throws {
        guard case .gathered = scheme else { preconditionFailure("\(collective.rawValue) keeps no whole messages") }
        try unsafe sites.codec(of: 0, count: elements).decode(messages[rank], adding: 1, to: vector)
    }
}
