// Creates the workers of a run that exchanges messages. The coordinator's thread runs this code.

internal import DataRows
internal import Messaging
internal import Platform

extension RankWorker {
    /// Creates and prepares a worker for each rank, and moves each worker's rows to its memory node. `placement` says
    /// where the ranks of this process run. `rows` is nil unless `--partition` assigns the rows.
    static func all(of plan: RankPlan, _ rows: RowPartitions?, placement: Placement?) throws(InputError) -> [RankWorker]
    {
        let run = plan.run
        let algorithm = plan.algorithm
        let local = plan.localRanks
        var workers: [RankWorker] = []
        var rowNodes: [(range: Range<Int>, node: Int)] = []
        let start = plan.preparesAtStart ? try run.startParameters() : []
        for rank in 0..<plan.rankCount {
            // The workers whose rows this rank reads; none for a server.
            let partitions = algorithm.partitions(rank: rank, of: plan.rankCount, workers: run.workers)
            guard local.contains(rank) else {
                // This rank runs in another process, so it needs no buffers here. The exception is a server that leads
                // rounds, which reports its model.
                let floats = plan.hasRounds && partitions.isEmpty ? run.problem.parameterCount : 0
                workers.append(
                    try RankWorker(rank: rank, isServer: partitions.isEmpty, samplers: [], floats: floats, plan))
                continue
            }
            let node = placement?.workers[rank - local.lowerBound].memoryNode
            let samplers = try partitions.map { worker throws(InputError) in try run.sampler(rows, worker: worker) }
            // Place the rows on the rank's memory node, unless `--partition` assigns them one by one. Such rows share
            // pages with other workers' rows.
            if rows == nil, let node {
                // Rows that several ranks read are placed with the rank whose partition they belong to.
                let ownedSamplers = zip(partitions, samplers)
                    .filter { partition, _ in partition % plan.rankCount == rank }.map(\.1)
                rowNodes += ownedSamplers.flatMap(\.partition.chunks).map { (range: $0, node: node) }
            }
            let worker = try RankWorker(
                rank: rank, isServer: samplers.isEmpty, samplers: samplers,
                floats: plan.floats(isServer: samplers.isEmpty), memoryNode: node, first: workers.first, plan)
            if plan.preparesAtStart { worker.x.begin(at: start) }
            // Count at least `memoryBytes`, which may include buffers that the algorithm allocates during the run.
            try MemoryCount.counting(atLeast: algorithm.memoryBytes(rank: rank)) { () throws(InputError) in
                try algorithm.prepare(worker)
            }
            workers.append(worker)
        }
        run.problem.place(NodeRanges(rowNodes))
        if plan.exchange.sharesModel, let placement {
            workers[0].x.place(onNodes: Set(placement.workers.compactMap(\.memoryNode)).sorted())
        }
        if plan.exchange.weighsModels, let weights = ModelWeights(run, rows) {
            for worker in workers { worker.modelWeights = weights }
        }
        return workers
    }
}
