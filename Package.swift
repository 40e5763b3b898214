// swift-tools-version: 6.3
import PackageDescription

/// Compiles a module in one process. File by file, each process would check the module's declarations again.
let wholeModule = ["-wmo", "-num-threads", "2", "-disable-batch-mode", "-no-emit-module-separately-wmo"]

/// Settings for all Swift targets: explicit imports, `any` for existential types, and warnings are errors.
let common: [SwiftSetting] = [
    .treatAllWarnings(as: .error),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .unsafeFlags(wholeModule, .when(configuration: .debug)),
    // Backtraces and profiles need only line numbers.
    .unsafeFlags(["-Xfrontend", "-gline-tables-only"], .when(configuration: .release)),
]

/// Turns the optimiser off in release builds, too. The compiler then need not verify its own intermediate code, which
/// takes 8 percent of its time.
let unoptimised: [SwiftSetting] = [
    .unsafeFlags(["-Onone", "-no-emit-module-separately-wmo"]),
    .unsafeFlags(["-Xfrontend", "-disable-llvm-verify", "-Xfrontend", "-sil-verify-none"]),
]

/// Settings for tests. They spend their time in the library, so to optimise their own code would not pay.
/// SwiftPM indexes tests to find them, which needs no index of the system's modules.
let tests = common + unoptimised + [.unsafeFlags(["-index-ignore-system-modules"], .when(configuration: .release))]

/// Lets tests use `@testable import` on the release build, so that they need no build of their own. An optimised module
/// then takes up to a fifth longer to compile. So most of them give `package` access to the few symbols that their
/// tests need. The tests of Training need hundreds, and those of Benchmarks need its memberwise initialisers.
let testable: [SwiftSetting] = [.unsafeFlags(["-enable-testing"])]

/// Settings for all targets except tests: unsafe code must be marked, so that `grep -rn '\bunsafe '` lists what to
/// audit.
let strict = common + [.strictMemorySafety()]

/// Settings for targets that only declare options, check them and print. To optimise them takes four times as long.
/// Their loops that are timed belong in Benchmarks, and those that grow with the data in DataRows, Datasets,
/// DataTools, Prediction or Writers.
let cold = strict + unoptimised + testable

/// Settings for targets with hot loops. They are compiled for AVX2, FMA (x86-64-v3) and AES, because Swift's default,
/// SSE2, is up to 40 times slower. On arm64 they are compiled for Armv8.2-A and AES, which random rounding uses. The
/// command checks the processor before it calls them.
///
/// Innermost loops are aligned to cache lines. Otherwise a change elsewhere can make a short loop straddle two lines,
/// and decoding signs then takes 1.4 times as long.
#if arch(x86_64)
    let alignedLoops = ["-Xllvm", "-x86-experimental-pref-innermost-loop-alignment=6"]
    let hot = strict + [.unsafeFlags(["-Xcc", "-march=x86-64-v3", "-Xcc", "-maes"] + alignedLoops)]
#elseif arch(arm64)
    let hot = strict + [.unsafeFlags(["-Xcc", "-march=armv8.2-a+aes"])]
#else
    let hot = strict
#endif

/// Settings for Kernels and CodecKernels, which are optimised in debug builds, too, because tests spend much of their
/// time in them. For AddressSanitizer, `RELAXED_PLAIN_KERNELS=1` turns this off, so that every access stays as it is
/// written.
let kernels = hot + (Context.environment["RELAXED_PLAIN_KERNELS"] == "1" ? [] : [.unsafeFlags(["-O"])])

/// The wide kernels of both modules, compiled a second time for AVX-512. They run only if the processor supports it.
///
/// They are optimised in debug builds, too. Otherwise functions that are not inlined could be merged with versions for
/// other processors.
#if arch(x86_64)
    let wide: [Target] = [
        .target(
            name: "KernelsAVX512", dependencies: ["CPlatformShims"],
            swiftSettings: strict + [
                .define("KERNELS_AVX512"),
                .unsafeFlags(
                    ["-O", "-Xcc", "-march=x86-64-v4", "-Xcc", "-mavx512vbmi2", "-Xcc", "-mvaes"] + alignedLoops),
            ])
    ]
#else
    let wide: [Target] = []
#endif

/// Settings for Messaging and Training, which keep a rank's state in classes that only one thread uses. The run-time
/// check for exclusive access is off: it takes a call per access, and there would be several in a message of 40 ns or
/// an update of 30 ns.
let ranks = hot + [.unsafeFlags(["-enforce-exclusivity=unchecked"])]

/// Lets the compiler vectorise the optimizers' square roots, which would otherwise have to set `errno`. They stay exact.
let vectorRoots: [SwiftSetting] = [.unsafeFlags(["-Xcc", "-fno-math-errno"])]

/// Further settings for small targets in which tests spend much time. They are optimised in debug builds, too, but keep
/// all run-time checks. Builds for sanitizers, which set `ONLY_TESTS_OF`, leave every access as it is written.
let quickInTests: [SwiftSetting] =
    Context.environment["ONLY_TESTS_OF"] == nil
    ? [.unsafeFlags(["-O", "-assert-config", "Debug"], .when(configuration: .debug))] : []

/// The folders of Sources, and their modules. Each imports only those before it.
let groups: KeyValuePairs = [
    "Machine": ["Platform", "Kernels", "KernelsAVX512"],
    "Codecs": ["CodecKernels", "Compression"],
    "Communication": ["SwitchModel", "Graphs", "Messaging", "MPILink", "Collectives"],
    "Learning": ["DataRows", "Losses", "Measurement", "Training", "Theory"],
    "Reports": ["Reporting", "Writers"],
    "Files": ["Datasets", "Objectives", "Preparation", "DataTools", "Prediction"],
    "Studies": ["Experiments", "Benchmarks", "Planning"],
    "FrontEnds": ["CommandOptions", "Command", "CInterface", "relaxed"],
]

let package = Package(
    name: "RelaxedSGD",
    products: [
        .library(name: "RelaxedSGD", targets: ["RelaxedSGD"]),
        .executable(name: "relaxed", targets: ["relaxed"]),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        .package(url: "https://github.com/swiftlang/swift-docc-plugin", from: "1.5.0"),
    ],
    targets: [
        .systemLibrary(name: "CNUMA", path: "Sources/C/CNUMA", pkgConfig: "numa", providers: [.apt(["libnuma-dev"])]),
        .systemLibrary(
            name: "CArchive", path: "Sources/C/CArchive", pkgConfig: "libarchive", providers: [.apt(["libarchive-dev"])]
        ),
        .systemLibrary(name: "CZlib", path: "Sources/C/CZlib", pkgConfig: "zlib", providers: [.apt(["zlib1g-dev"])]),
        .systemLibrary(
            name: "COpenBLAS", path: "Sources/C/COpenBLAS", pkgConfig: "openblas",
            providers: [.apt(["libopenblas-pthread-dev"])]),
        .target(name: "CMPI", path: "Sources/C/CMPI"),
        .target(name: "CPlatformShims", path: "Sources/C/CPlatformShims"),
        .target(name: "CChecksum", path: "Sources/C/CChecksum", cSettings: [.unsafeFlags(["-O2"])]),
        .target(name: "CRelaxed", path: "Sources/C/CRelaxed"),
        .target(name: "CBundledData", path: "Sources/C/CBundledData", resources: [.copy("Resources")]),
        .target(name: "Platform", dependencies: ["CNUMA", "CPlatformShims"], swiftSettings: strict + quickInTests),
        .target(name: "CommandOptions", dependencies: ["Platform"], swiftSettings: cold),
        .target(
            name: "Kernels", dependencies: ["Platform", "CPlatformShims"] + wide.map { .target(name: $0.name) },
            swiftSettings: kernels),
        .target(
            name: "CodecKernels",
            dependencies: ["Kernels", "Platform", "CPlatformShims"] + wide.map { .target(name: $0.name) },
            swiftSettings: kernels),
        .target(name: "DataRows", dependencies: ["Kernels", "Platform"], swiftSettings: hot),
        .target(
            name: "Datasets",
            dependencies: ["DataRows", "CodecKernels", "Kernels", "Platform", "CArchive", "CZlib", "CBundledData"],
            swiftSettings: hot),
        .target(
            name: "Messaging",
            dependencies: [
                "SwitchModel", "Kernels", "Platform", "CPlatformShims",
                .product(name: "DequeModule", package: "swift-collections"),
                .product(name: "HeapModule", package: "swift-collections"),
            ],
            swiftSettings: ranks + quickInTests),
        .target(
            name: "MPILink",
            dependencies: ["Messaging", "Platform", "CMPI", "CBundledData"],
            swiftSettings: strict),
        .target(
            name: "Collectives",
            dependencies: ["Compression", "Messaging", "SwitchModel", "Kernels", "Platform"],
            swiftSettings: hot),
        .target(
            name: "Compression",
            dependencies: [
                "CodecKernels", "Kernels", "Platform", "CPlatformShims", "CZlib", "CChecksum",
                .product(name: "HeapModule", package: "swift-collections"),
            ],
            exclude: ["FORMAT.md"],
            swiftSettings: hot),
        .target(name: "Losses", dependencies: ["DataRows", "Kernels", "Platform"], swiftSettings: hot),
        .target(
            name: "Objectives", dependencies: ["Losses", "Datasets", "Kernels", "Platform"],
            swiftSettings: hot),
        .target(
            name: "Measurement",
            dependencies: [
                "Platform", .product(name: "Histogram", package: "hdrhistogram-swift"),
                .product(name: "HeapModule", package: "swift-collections"),
            ],
            // Optimised in debug builds, too, where it otherwise takes five times as long to compile.
            swiftSettings: strict + [.unsafeFlags(["-O"])]),
        .target(name: "SwitchModel", dependencies: ["Platform"], swiftSettings: strict + quickInTests),
        .target(
            name: "Graphs", dependencies: ["Kernels", "Platform", "COpenBLAS"], swiftSettings: hot),
        .target(
            name: "Training",
            dependencies: [
                "Losses", "Collectives", "Compression", "Messaging", "Graphs", "SwitchModel", "Measurement",
                "DataRows", "Kernels", "Platform",
            ],
            swiftSettings: ranks + vectorRoots + testable),
        .target(
            name: "Theory",
            dependencies: [
                "Training", "Collectives", "Compression", "Messaging", "Graphs", "SwitchModel", "Losses",
                "Measurement", "DataRows", "Kernels", "Platform",
            ],
            swiftSettings: strict),
        .target(
            name: "Reporting",
            dependencies: ["Writers", "Measurement", "SwitchModel", "Graphs", "Platform", "CPlatformShims"],
            swiftSettings: cold),
        .target(name: "Writers", dependencies: ["SwitchModel", "Platform"], swiftSettings: strict),
        .target(
            name: "Preparation",
            dependencies: ["Training", "Messaging", "Objectives", "Measurement", "Datasets", "Reporting", "Platform"],
            swiftSettings: cold),
        .target(
            name: "Experiments",
            dependencies: [
                "Theory", "Training", "Collectives", "Messaging", "Losses", "DataRows", "Measurement", "Reporting",
                "Platform", "SwitchModel",
            ],
            exclude: ["Study/README.md"], swiftSettings: cold),
        .target(
            name: "RelaxedSGD",
            dependencies: [
                "Experiments", "Theory", "Training", "Collectives", "Messaging", "Graphs", "SwitchModel", "Compression",
                "Objectives", "Datasets", "Measurement", "Reporting", "Preparation", "Kernels", "Platform",
                "Benchmarks",
                "Planning",
            ],
            swiftSettings: strict),
        .target(
            name: "Benchmarks",
            dependencies: [
                "Training", "Collectives", "Messaging", "Graphs", "SwitchModel", "Compression", "Measurement",
                "Datasets",
                "Kernels", "Platform", "CPlatformShims", "Reporting",
            ],
            swiftSettings: strict + testable),
        .target(
            name: "DataTools", dependencies: ["Preparation", "Datasets", "Kernels", "Platform", "Reporting"],
            swiftSettings: strict),
        .target(
            name: "Prediction",
            dependencies: ["Preparation", "Objectives", "Datasets", "Kernels", "Platform", "Reporting"],
            swiftSettings: strict),
        .target(
            name: "Planning",
            dependencies: [
                "Experiments", "Preparation", "Theory", "Training", "Messaging", "SwitchModel", "Measurement",
                "Datasets", "Reporting", "Platform", "Benchmarks", "Collectives", "Compression", "MPILink",
                "Objectives",
            ],
            swiftSettings: cold),
        .target(
            name: "Command",
            dependencies: [
                "Benchmarks", "DataTools", "Prediction", "Theory", "Training", "Collectives", "Messaging", "Graphs",
                "SwitchModel", "Compression", "Objectives", "Measurement", "Datasets", "Kernels", "Platform",
                "Reporting", "Experiments", "CommandOptions", "MPILink", "Preparation", "Planning",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ],
            swiftSettings: cold),
        // Not `hot`: it checks the processor. `Scripts/link-library` makes the shared library.
        .target(
            name: "CInterface",
            dependencies: [
                "CRelaxed", "Command", "Prediction", "Datasets", "Training", "Compression", "MPILink", "Messaging",
                "Platform",
            ],
            swiftSettings: strict),
        .executableTarget(name: "relaxed", dependencies: ["Command", "Platform"], swiftSettings: strict),
        .target(
            name: "TestSupport", dependencies: ["Messaging", "SwitchModel", "Kernels", "Platform"],
            path: "Tests/Shared/Support", swiftSettings: common),
        .target(
            name: "RatingFixtures", dependencies: ["Losses", "Datasets", "DataRows", "Kernels", "Platform"],
            path: "Tests/Shared/Fixtures/Ratings", swiftSettings: hot),
        .target(
            name: "RateFixtures",
            dependencies: [
                "Theory", "Training", "Compression", "Collectives", "Messaging", "SwitchModel", "Losses",
                "Measurement", "DataRows", "Kernels", "Platform",
            ],
            path: "Tests/Shared/Fixtures/Rates", swiftSettings: hot),
        .testTarget(
            name: "CommandOptionsTests", dependencies: ["CommandOptions", "Platform"], swiftSettings: tests),
        .testTarget(name: "PlatformTests", dependencies: ["TestSupport", "Platform"], swiftSettings: tests),
        .testTarget(name: "KernelsTests", dependencies: ["CodecKernels", "Kernels", "Platform"], swiftSettings: tests),
        .testTarget(
            name: "DatasetsTests", dependencies: ["TestSupport", "Datasets", "DataRows", "Kernels", "Platform"],
            swiftSettings: tests),
        .testTarget(
            name: "CompressionTests", dependencies: ["Compression", "CodecKernels", "Kernels", "Platform"],
            swiftSettings: tests),
        .testTarget(
            name: "ObjectivesTests",
            dependencies: ["TestSupport", "Objectives", "Losses", "Datasets", "Kernels", "Platform"],
            swiftSettings: tests),
        .testTarget(
            name: "MessagingTests", dependencies: ["TestSupport", "Messaging", "SwitchModel", "Kernels", "Platform"],
            swiftSettings: tests),
        .testTarget(
            name: "CollectivesTests",
            dependencies: [
                "TestSupport", "Collectives", "Compression", "Messaging", "SwitchModel", "Kernels", "Platform",
            ],
            swiftSettings: tests),
        .testTarget(
            name: "MeasurementTests", dependencies: ["TestSupport", "Measurement", "Platform"], swiftSettings: tests),
        .testTarget(
            name: "TrainingTests",
            dependencies: [
                "TestSupport",
                "RateFixtures", "RatingFixtures", "Training", "Collectives", "Compression", "Messaging", "Graphs",
                "SwitchModel",
                "Objectives", "Measurement", "Datasets", "Kernels", "Platform",
            ],
            swiftSettings: tests),
        .testTarget(
            name: "TheoryTests",
            dependencies: [
                "RateFixtures", "Theory", "Training", "Collectives", "Compression", "Messaging", "Graphs",
                "SwitchModel", "Objectives", "Measurement", "Datasets", "Kernels", "Platform",
            ],
            swiftSettings: tests),
        .testTarget(
            name: "GraphsTests", dependencies: ["TestSupport", "Graphs", "Kernels", "Platform"], swiftSettings: tests),
        .testTarget(
            name: "SwitchModelTests", dependencies: ["TestSupport", "SwitchModel", "Platform"], swiftSettings: tests),
        .testTarget(
            name: "ReportingTests",
            dependencies: ["Reporting", "Writers", "Measurement", "SwitchModel", "Kernels", "Platform"],
            swiftSettings: tests),
        .testTarget(
            name: "ExperimentsTests",
            dependencies: [
                "TestSupport", "Experiments", "Training", "Compression", "Collectives", "Messaging", "SwitchModel",
                "Objectives", "Measurement", "Reporting", "Datasets", "Kernels", "Platform",
            ], swiftSettings: tests),
        .testTarget(
            name: "CommandTests",
            dependencies: [
                "TestSupport", "relaxed", "Command", "Training", "Measurement", "Objectives", "Datasets", "Platform",
                "Benchmarks", "CommandOptions", "Compression", "Reporting", "SwitchModel", "Preparation", "Planning",
                "Messaging", "Collectives", "Graphs", "Kernels", "Experiments",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ], swiftSettings: tests),
        .testTarget(
            name: "CInterfaceTests", dependencies: ["TestSupport", "CInterface", "CRelaxed", "Training"],
            swiftSettings: tests),
        .testTarget(
            name: "DocumentationTests",
            dependencies: [
                "CommandOptions", "Command", "Training", "Compression", "Measurement", "Platform", "Reporting",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ], swiftSettings: tests),
    ] + wide
)

/// With `RELAXED_BENCH=1`, the package also has the programs of Bench. Other builds need not compile them.
if Context.environment["RELAXED_BENCH"] == "1" {
    let libraries: [Target.Dependency] = [
        "RelaxedSGD", .product(name: "ArgumentParser", package: "swift-argument-parser"),
    ]
    func program(_ name: String, in folder: String, with others: [Target.Dependency] = [], _ settings: [SwiftSetting])
        -> Target
    {
        .executableTarget(
            name: "bench-\(name)", dependencies: libraries + ["BenchSupport"] + others,
            path: "Bench/Programs/\(folder)", swiftSettings: settings)
    }
    package.targets += [
        .target(name: "BenchSupport", dependencies: libraries, path: "Bench/Programs/Support", swiftSettings: strict),
        program("sparse-sgd", in: "SparseSGD", strict),
        program("staleness", in: "Staleness", hot),
        program("collectives", in: "Collectives", strict),
        program("codecs", in: "Codecs", strict),
        program("instruments", in: "Instruments", strict),
        program("rates", in: "Rates", with: ["RateFixtures"], strict),
        .testTarget(
            name: "BenchSupportTests", dependencies: ["BenchSupport"], path: "Bench/Programs/SupportTests",
            swiftSettings: tests),
    ]
}

for (group, modules) in groups {
    for target in package.targets where modules.contains(target.name) {
        target.path = "Sources/\(group)/\(target.name)"
    }
}

/// With `ONLY_TESTS_OF`, the package has only the tests of the named modules and what they need. CI uses this to
/// build them with each sanitizer. `WITHOUT_FILES` lists test files to leave out.
if let only = Context.environment["ONLY_TESTS_OF"] {
    func needs(_ target: Target) -> [String] {
        target.dependencies.compactMap {
            switch $0 {
            case .byNameItem(let name, _), .targetItem(let name, _): name
            default: nil
            }
        }
    }
    var needed: Set<String> = []
    var left = only.split(separator: " ").map { "\($0)Tests" }
    while let name = left.popLast() {
        if needed.insert(name).inserted { left += package.targets.first { $0.name == name }.map(needs) ?? [] }
    }
    package.targets.removeAll { !needed.contains($0.name) }
    package.products = []
    for path in (Context.environment["WITHOUT_FILES"] ?? "").split(separator: " ") {
        // Tests/TARGET/FILE
        let parts = path.split(separator: "/", maxSplits: 2).map(String.init)
        package.targets.first { $0.name == parts[1] }?.exclude.append(parts[2])
    }
}
