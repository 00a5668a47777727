<?php
// The manual's HTTP recipes with PHP's curl. Prints one line for each result.

function call(string $method, string $path, array $query = [], $body = null, array $headers = [])
{
    global $argv;
    $curl = curl_init("$argv[1]$path?" . http_build_query($query));
    curl_setopt_array($curl, [
        CURLOPT_CUSTOMREQUEST => $method,
        CURLOPT_HTTPHEADER => $headers,
        CURLOPT_RETURNTRANSFER => true,
        CURLOPT_ENCODING => '',
        CURLOPT_PROXY => '',
        CURLOPT_TIMEOUT => 60,
    ]);
    if ($body !== null) curl_setopt($curl, CURLOPT_POSTFIELDS, $body);
    $result = json_decode(curl_exec($curl), true);
    $status = curl_getinfo($curl, CURLINFO_RESPONSE_CODE);
    if ($status >= 400) echo $status, ' ', explode(':', $result['detail'])[0], "\n";
    return $result;
}

$topic = ['name' => 'php', 'partitions' => null, 'settings' => []];
echo call('POST', '/topics', [], json_encode($topic))['partitions'], "\n";
call('POST', '/topics/php/messages', ['key' => 'Müller', 'header' => ['a:1', 'b:2']], json_encode(['price' => 20]));
$later = ['at' => date('c', time() + 1800), 'delayName' => 'p', 'replace' => true];
call('POST', '/topics/php/messages', $later, 'check payment');
$found = call('GET', '/topics/php/messages', ['json' => 'price=20', 'decode' => false, 'cursor' => null])['items'];
echo $found[0]['key']['text'], ' ', count($found[0]['headers']), "\n";

$batch = call('POST', '/groups/php/read', [], http_build_query(['topic' => 'php', 'wait' => '5s', 'commit' => false]));
call('PUT', '/groups/php/offsets', [], json_encode($batch));
echo call('GET', '/groups/php', ['count' => true])['partitions'][0]['committed'], "\n";

foreach (['Expect: 100-continue', 'Transfer-Encoding: chunked'] as $header) {
    call('POST', '/tubes/php/jobs', [], 'anna@example.com', ['Idempotency-Key: a', $header]);
}
$jobs = call('POST', '/tubes/php/reserve', ['wait' => '30s', 'limit' => 9], json_encode([]))['items'];
echo count($jobs), ' ', $jobs[0]['body']['text'], "\n";
call('POST', "/jobs/{$jobs[0]['id']}/finish", ['token' => $jobs[0]['token']], json_encode([]));

call('POST', '/tubes/php/jobs', [], gzencode('x'), ['Content-Encoding: gzip']);
// An array makes a multipart body.
call('POST', '/topics', [], ['name' => 'other']);
call('POST', '/tubes/php/jobs', ['delay' => 60]);
