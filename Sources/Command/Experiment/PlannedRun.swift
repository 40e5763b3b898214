// Describes one checked run of an experiment, and what its record says about its place there. The main thread uses it.

import CommandOptions
import Compression
import Datasets
import Glibc
import Measurement
import Platform
import Reporting
import Training

/// A run that can start.
struct PlannedRun {
    let variant: Experiment.Variant
    let session: TrainingSession
    var job: TrainingJob
    /// The threads that evaluate. For algorithms in shared memory they are also the workers.
    var placement: Placement

    /// The place of the run's seed among the seeds.
    var seedIndex: Int { job.index % session.plan.seeds.count }
    /// The algorithm as it was typed.
    var label: String { variant.label ?? job.options.algorithm.description }

    /// Everything that tells this run from another one, by the names of options. `--resume` compares it.
    ///
    /// Defaults that depend on the other runs of the command or on the machine have the values that the run uses.
    var identity: [String: String] {
        let (run, options) = (Options.run, job.options)
        let ignored =
            [run.seeds.facts, run.jobs.facts, Options.data.test.facts, Options.data.cache.facts]
            + Options.output.options.map(\.facts)
            + Options.files.options.map(\.facts).filter { ![.modelIn, .replay].contains($0.setting) }
        var identity = job.given.texts(without: ignored)
        // The order of the settings depends on the order of the sweeps.
        let algorithm = options.algorithm
        let settings = algorithm.description.dropFirst(algorithm.name.count + 1).split(separator: ",").sorted()
        identity[run.algorithm.facts.name] =
            algorithm.name + (settings.isEmpty ? "" : ":") + settings.joined(separator: ",")
        identity[run.seed.facts.name] = "\(options.seed)"
        identity[run.workers.facts.name] = algorithm.facts.isSerial || job.workerChoice != nil ? nil : "\(job.workers)"
        identity[run.batchSize.facts.name] = algorithm.facts.canUse(.batchSize) ? "\(options.batchSize)" : nil
        identity[run.epochs.facts.name] = options.rounds == nil ? "\(options.epochs)" : nil
        identity[Options.exchange.codec.facts.name] = options.exchange.codec?.description
        identity[Self.dataKey] = session.checksum.map { String($0, radix: 16) }
        let faults: [String?] = job.given.faults?.split(separator: "+").map { String($0) } ?? []
        let paths = OutputPlan.files(namedIn: [algorithm.description, job.given.straggler] + faults)
        let sums = (paths + [job.given.network].compactMap(\.self)).compactMap(Self.checksum(ofFile:))
        identity[Self.filesKey] = sums.isEmpty ? nil : String(sums.reduce(0, &+), radix: 16)
        return identity
    }

    /// Nil unless `path` is an ordinary file that can be read.
    private static func checksum(ofFile path: String) -> UInt64? {
        var status = stat()
        guard unsafe stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG, status.st_size > 0 else {
            return nil
        }
        let (file, size) = (unsafe open(path, O_RDONLY | O_CLOEXEC), Int(status.st_size))
        guard file >= 0 else { return nil }
        defer { close(file) }
        guard let bytes = unsafe mmap(nil, size, PROT_READ, MAP_PRIVATE, file, 0), Int(bitPattern: bytes) != -1
        else { return nil }
        defer { unsafe munmap(bytes, size) }
        return unsafe Checksum.of(UnsafeRawBufferPointer(start: bytes, count: size))
    }

    /// The key of the checksum of the other files that the run reads.
    static let filesKey = "files"

    /// The key of the checksum of the rows in `identity`.
    static let dataKey = "data"

    /// `record` with what only the command knows: the options as if the run had been typed alone, and its identity.
    func completed(_ record: RunRecord) -> RunRecord {
        var record = record
        let run = Options.run
        (record.modelIn, record.network) = (job.model, session.rows.networkRecord)
        var texts = job.given.texts(without: [run.jobs.facts, Options.output.resume.facts])
        if session.plan.isPart {
            texts[run.algorithm.facts.name] = job.options.algorithm.description
            if texts.removeValue(forKey: run.seeds.facts.name) != nil {
                texts[run.seed.facts.name] = "\(job.options.seed)"
            }
            if session.plan.isSweep { texts[run.workers.facts.name] = "\(job.workers)" }
            if job.options.exchange.codec == nil { texts[Options.exchange.codec.facts.name] = nil }
        }
        record.settings.options = texts.isEmpty ? nil : texts
        if session.files != nil, let path = session.plan.data.path { record.train.name = path }
        let varied = variant.swept.merging(variant.own) { swept, _ in swept }
        record.varied = varied.isEmpty ? nil : varied
        record.identity = session.checksum == nil ? nil : identity
        return record
    }
}

extension GivenOptions {
    fileprivate func texts(without options: [OptionFacts]) -> [String: String] {
        var texts = Dictionary(uniqueKeysWithValues: all.map { ($0.option.name, $0.text) })
        for option in options { texts[option.name] = nil }
        return texts
    }
}
