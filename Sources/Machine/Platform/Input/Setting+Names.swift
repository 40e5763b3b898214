// Defines the settings whose names appear both in the library and in its front ends.

extension Setting {
    // MARK: Data

    public static var test: Setting { "test" }
    public static var log: Setting { "log" }
    public static var label: Setting { "label" }
    public static var holdOut: Setting { "hold-out" }
    public static var separator: Setting { "separator" }
    public static var zeroBased: Setting { "zero-based" }
    public static var format: Setting { "format" }
    public static var positive: Setting { "positive" }
    public static var cache: Setting { "cache" }
    public static var cacheFile: Setting { "cache-file" }
    public static var array: Setting { "array" }
    public static var header: Setting { "header" }
    public static var ignore: Setting { "ignore" }
    public static var sparse: Setting { "sparse" }
    public static var hash: Setting { "hash" }
    public static var category: Setting { "category" }
    public static var missing: Setting { "missing" }
    public static var decimal: Setting { "decimal" }
    package static var encoding: Setting { "encoding" }
    public static var columns: Setting { "columns" }
    public static var testLabel: Setting { "test-label" }
    public static var testArray: Setting { "test-array" }
    public static var standardise: Setting { "standardise" }

    // MARK: Model

    public static var objective: Setting { "objective" }
    public static var hidden: Setting { "hidden" }
    public static var activation: Setting { "activation" }
    public static var l2: Setting { "l2" }
    public static var intercept: Setting { "intercept" }
    public static var noIntercept: Setting { "no-intercept" }
    public static var factors: Setting { "factors" }

    // MARK: Run

    public static var algorithm: Setting { "algorithm" }
    public static var workers: Setting { "workers" }
    public static var epochs: Setting { "epochs" }
    public static var batchSize: Setting { "batch-size" }
    public static var stepSize: Setting { "step-size" }
    public static var seed: Setting { "seed" }
    public static var seeds: Setting { "seeds" }
    public static var targetLoss: Setting { "target-loss" }
    public static var maxSeconds: Setting { "max-seconds" }
    public static var earlyStop: Setting { "early-stop" }
    public static var order: Setting { "order" }
    public static var partition: Setting { "partition" }
    public static var optimizer: Setting { "optimizer" }
    public static var momentum: Setting { "momentum" }
    public static var nesterov: Setting { "nesterov" }
    public static var weightDecay: Setting { "weight-decay" }
    package static var denseShare: Setting { "dense-share" }
    public static var clipGradient: Setting { "clip-gradient" }
    public static var warmUp: Setting { "warm-up" }
    public static var lineSearch: Setting { "line-search" }
    public static var evaluationsPerEpoch: Setting { "evaluations-per-epoch" }
    public static var trainLoss: Setting { "train-loss" }
    public static var gradientNorm: Setting { "gradient-norm" }
    public static var placement: Setting { "placement" }
    public static var faults: Setting { "faults" }
    public static var staleness: Setting { "staleness" }
    public static var stalenessEvery: Setting { "staleness-every" }
    public static var measureCost: Setting { "measure-cost" }

    // MARK: Exchange

    public static var codec: Setting { "codec" }
    public static var collective: Setting { "collective" }
    public static var errorFeedback: Setting { "error-feedback" }
    public static var allowBias: Setting { "allow-bias" }
    public static var denseMessages: Setting { "dense-messages" }
    public static var byzantine: Setting { "byzantine" }
    public static var aggregate: Setting { "aggregate" }
    public static var start: Setting { "start" }

    // MARK: Clock

    public static var clock: Setting { "clock" }
    public static var ranksPerProcess: Setting { "ranks-per-process" }
    public static var latency: Setting { "latency" }
    public static var bandwidth: Setting { "bandwidth" }
    public static var compute: Setting { "compute" }
    public static var transferPerMb: Setting { "transfer-per-mb" }
    public static var ports: Setting { "ports" }
    public static var straggler: Setting { "straggler" }
    public static var codecTime: Setting { "codec-time" }
    public static var asParameters: Setting { "as-parameters" }
    public static var network: Setting { "network" }
    public static var overlap: Setting { "overlap" }
    public static var layerwise: Setting { "layerwise" }
    public static var layers: Setting { "layers" }
    public static var gradientMegabytes: Setting { "gradient-megabytes" }
    public static var modelMegabytes: Setting { "model-megabytes" }
    public static var fetchTime: Setting { "fetch-time" }
    public static var updateTime: Setting { "update-time" }

    // MARK: Files

    public static var modelOut: Setting { "model-out" }
    public static var modelIn: Setting { "model-in" }
    public static var gradientOut: Setting { "gradient-out" }
    public static var updateLog: Setting { "update-log" }
    public static var stalenessOut: Setting { "staleness-out" }
    public static var recordOrder: Setting { "record-order" }
    public static var replay: Setting { "replay" }
    public static var computeTrace: Setting { "compute-trace" }
    public static var svg: Setting { "svg" }
    public static var trace: Setting { "trace" }

    // MARK: Output

    public static var json: Setting { "json" }
    public static var csv: Setting { "csv" }
    public static var quiet: Setting { "quiet" }
    public static var details: Setting { "details" }
    public static var out: Setting { "out" }
    package static var write: Setting { "write" }

    // MARK: Graphs

    public static var weights: Setting { "weights" }
}
