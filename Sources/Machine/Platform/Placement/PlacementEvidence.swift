// Asks the kernel where the workers of a placement really run. Each worker's thread makes the query itself.

/// Where a running worker and its memory are, as the kernel reports.
package struct PlacementEvidence: Sendable, Equatable, Codable {
    package let rank: Int
    /// The CPU on which the worker ran when it asked.
    package let cpu: Int?
    /// The CPUs on which the worker may run, ascending.
    package let affinity: [Int]
    /// The node of a page that the worker touched; nil if unknown.
    package let pageNode: Int?

    /// Starts a team for `placement` on this machine, and returns each worker's evidence, by rank.
    ///
    /// Throws if the kernel refuses to pin a worker, start a thread or allocate a page.
    package static func gather(for placement: Placement) throws(InputError) -> [PlacementEvidence] {
        let team = try WorkerTeam(placement: placement)
        let gathered = Locked<[Result<PlacementEvidence, InputError>?]>(
            Array(repeating: nil, count: placement.workers.count))
        team.run { rank in
            let evidence = Result { () throws(InputError) in try PlacementEvidence(ofCallingWorker: rank) }
            gathered.withLock { $0[rank] = evidence }
        }
        var evidence: [PlacementEvidence] = []
        for worker in gathered.withLock({ $0 }) {
            if let worker { evidence.append(try worker.get()) }
        }
        return evidence
    }

    private init(ofCallingWorker rank: Int) throws(InputError) {
        let page = try PageBuffer<UInt8>(count: 1)
        unsafe page.pointer[0] = 1
        self.rank = rank
        cpu = Affinity.whereCallingThreadRuns()?.cpu
        affinity = Affinity.ofCallingThread()
        pageNode = page.nodes(ofPagesIn: 0..<1).first
    }
}
