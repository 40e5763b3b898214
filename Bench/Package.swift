// swift-tools-version: 6.3
// The benchmarks that compare the library with other programs and with theory. They are a package of their own, so that
// the library and its tests build without them.
import PackageDescription

// The same compiler settings as in the Package.swift of the library, which explains them.
let tests: [SwiftSetting] = [
    .treatAllWarnings(as: .error),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
]
let strict = tests + [.strictMemorySafety()]
#if arch(x86_64)
    let alignedLoops = ["-Xllvm", "-x86-experimental-pref-innermost-loop-alignment=6"]
    let hot = strict + [.unsafeFlags(["-Xcc", "-march=x86-64-v3", "-Xcc", "-maes"] + alignedLoops)]
#elseif arch(arm64)
    let hot = strict + [.unsafeFlags(["-Xcc", "-march=armv8.2-a+aes"])]
#else
    let hot = strict
#endif

let library = Target.Dependency.product(name: "RelaxedSGD", package: "RelaxedSGD")

func benchmark(_ name: String, in folder: String, with others: [Target.Dependency] = [], _ settings: [SwiftSetting])
    -> Target
{
    .executableTarget(
        name: "bench-\(name)",
        dependencies: [library, "BenchSupport", .product(name: "ArgumentParser", package: "swift-argument-parser")]
            + others,
        path: "Programs/" + folder, swiftSettings: settings)
}

let package = Package(
    name: "Bench",
    dependencies: [
        .package(name: "RelaxedSGD", path: ".."),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
    ],
    targets: [
        .target(
            name: "BenchSupport",
            dependencies: [library, .product(name: "ArgumentParser", package: "swift-argument-parser")],
            path: "Programs/Support", swiftSettings: strict),
        // This target shares files with the tests of the library, through a symbolic link to Tests/Shared/Fixtures.
        .target(name: "RateExperiments", dependencies: [library], path: "Programs/RateExperiments", swiftSettings: hot),
        benchmark("sparse-sgd", in: "SparseSGD", strict),
        benchmark("staleness", in: "Staleness", hot),
        benchmark("collectives", in: "Collectives", strict),
        benchmark("codecs", in: "Codecs", strict),
        benchmark("instruments", in: "Instruments", strict),
        benchmark("rates", in: "Rates", with: ["RateExperiments"], strict),
        .testTarget(
            name: "BenchSupportTests", dependencies: ["BenchSupport"], path: "Programs/Tests", swiftSettings: tests),
    ])
