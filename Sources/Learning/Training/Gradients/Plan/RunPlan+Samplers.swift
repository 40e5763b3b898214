// Creates each worker's row sampler, and frees the rows that none visits. The coordinator's thread uses this code.

internal import DataRows
internal import Measurement
internal import Messaging
internal import Platform

extension RunPlan {
    /// The row sampler of a worker. `rows` has the rows that `--partition` gives each worker; nil without it.
    func sampler(_ rows: RowPartitions?, worker: Int) throws(InputError) -> RowSampler {
        let partitions = partitionCount
        // Asynchronous workers begin each pass at its first row, as `sgd` does. Others begin at a random row.
        let isAsynchronous = options.algorithm.facts.evaluates.countsUpdates
        let beginsAnywhere = !isAsynchronous
        if let own = try samplerOfOwnFile(worker: worker, beginsAnywhere: beginsAnywhere) { return own }
        if let rows {
            return try RowSampler(
                options.order, of: rows, rank: worker, seed: options.seed, batchSize: options.batchSize,
                beginsAnywhere: beginsAnywhere
            ).following(self)
        }
        return try RowSampler(
            options.order, rowCount: problem.rowCount, rank: worker % partitions, workers: partitions,
            seed: options.seed, batchSize: options.batchSize, name: problem.summary.train.name,
            beginsAnywhere: beginsAnywhere, rowsPerBlock: rowsPerBlock
        ).following(self)
    }

    /// Creates the row sampler for a worker of this process, if each process has its own file. The workers of a process
    /// divide its file among themselves. Nil if all processes read the same file.
    func samplerOfOwnFile(worker: Int, beginsAnywhere: Bool) throws(InputError) -> RowSampler? {
        guard let layout = options.clock.processes, let weight = weightOfFile(worker: worker) else { return nil }
        let own = layout.ranks(among: workers)
        let seedOfProcess = options.seed &+ (UInt64(layout.group.process) << 32)
        let sampler = try RowSampler(
            options.order, rowCount: problem.rowCount, rank: worker - own.lowerBound, workers: own.count,
            seed: seedOfProcess, batchSize: options.batchSize, name: problem.summary.train.name,
            beginsAnywhere: beginsAnywhere)
        sampler.weightOfFile = weight
        return sampler.following(self)
    }

    /// Whether this process frees the rows that its ranks do not visit. Process 0 needs all of them for evaluations.
    var releasesRows: Bool {
        options.attached.isOnlyRun && options.attached.files == nil && !options.clock.evaluatesHere
    }

    /// Frees the memory pages that hold no row of `samplers`. The freed rows must never be read again.
    func releaseRows(except samplers: [RowSampler]) {
        guard let release = capabilities.releaseRows, !samplers.contains(where: \.drawsFromAllRows) else { return }
        var isKept = [Bool](repeating: false, count: problem.rowCount)
        for sampler in samplers { for row in sampler.ownRows { isKept[row] = true } }
        var gapEnd = 0
        while let gapStart = isKept[gapEnd...].firstIndex(of: false) {
            gapEnd = isKept[gapStart...].firstIndex(of: true) ?? isKept.count
            release(gapStart..<gapEnd)
        }
    }
}
